// The page's icons, as paths on a grid of 16 by 16.

const paths = {
  overview: "M1.5 8.5h3l2-5.5 3 10 2-4.5h3",
  keys: "M7.5 8.5 14 2m-2.5 2.5 2 2M8 11a3 3 0 1 1-6 0 3 3 0 0 1 6 0",
  history: "M2 8a6 6 0 1 0 2-4.5L2 5.5m0-3v3h3M8 5v3.5l2.2 1.2",
  usage: "M2 2h12v12H2zm7 0v12m0-6h5",
  leases: "M4 2h8M4 14h8M5 2c0 5 6 7 6 12M11 2c0 5-6 7-6 12",
  users: "M10.8 5a2.8 2.8 0 1 1-5.6 0 2.8 2.8 0 0 1 5.6 0M2.5 14c.5-5 10.5-5 11 0",
  demo: "M4 2.5v11L13 8z",
  theme: "M13.5 9.5a5.8 5.8 0 1 1-7-7 4.8 4.8 0 0 0 7 7",
  keyboard: "M1.5 4h13v8h-13zM4 6.7h.1m2.6 0h.1m2.5 0h.1m2.5 0h.1M5 9.5h6",
  closed: "m6 4 4 4-4 4",
  open: "m4 6 4 4 4-4",
  key: "M8 8h.1M9 8a1 1 0 1 1-2 0 1 1 0 0 1 2 0",
} as const;

export function Icon({ name }: { readonly name: keyof typeof paths }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={paths[name]} />
    </svg>
  );
}
