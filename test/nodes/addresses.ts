// The addresses of the test harness's nodes, Pods and Services: IPv4, IPv6-only or dual-stack.

/** `dual` is dual-stack, with IPv4 as the primary family. */
export type Addressing = "ipv4" | "ipv6" | "dual";

/** The harness's addresses and settings for one IP family. */
export interface Family {
  /** The option that selects this family in the `ip` command. */
  readonly flag: "-4" | "-6";
  /** The host's address on the bridge, where the control plane and the DNS server listen. */
  readonly gateway: string;
  readonly prefixBits: number;
  readonly pods: string;
  readonly services: string;
  /** The CIDR that matches every address. */
  readonly anyCidr: string;
  /** Options for `ip addr add` that make the address usable immediately. */
  readonly addressOptions: readonly string[];
  /** The sysctl file that enables IP forwarding in a network namespace. */
  readonly forwarding: string;
  nodeAddress(index: number): string;
  nodePods(index: number): string;
}

const ipv4: Family = {
  flag: "-4",
  gateway: "172.30.0.1",
  prefixBits: 24,
  pods: "10.244.0.0/16",
  services: "10.96.0.0/16",
  anyCidr: "0.0.0.0/0",
  addressOptions: [],
  forwarding: "/proc/sys/net/ipv4/ip_forward",
  nodeAddress: (index) => `172.30.0.${10 + index}`,
  nodePods: (index) => `10.244.${index}.0/24`,
};

const ipv6: Family = {
  flag: "-6",
  gateway: "fd00:172:30::1",
  prefixBits: 64,
  pods: "fd00:10:244::/48",
  services: "fd00:10:96::/112",
  anyCidr: "::/0",
  // Skip duplicate address detection, which takes a second. The addresses are unique.
  addressOptions: ["nodad"],
  forwarding: "/proc/sys/net/ipv6/conf/all/forwarding",
  nodeAddress: (index) => `fd00:172:30::${10 + index}`,
  nodePods: (index) => `fd00:10:244:${index}::/64`,
};

const familiesOf: Readonly<Record<Addressing, readonly [Family, ...Family[]]>> = {
  ipv4: [ipv4],
  ipv6: [ipv6],
  dual: [ipv4, ipv6],
};

export function families(addressing: Addressing): readonly [Family, ...Family[]] {
  return familiesOf[addressing];
}

/** Returns the address at which Pods reach the host, in the primary IP family. */
export function gatewayOf(addressing: Addressing): string {
  return familiesOf[addressing][0].gateway;
}

export function addressingOf(text: string): Addressing {
  if (Object.hasOwn(familiesOf, text)) return text as Addressing;
  throw new Error(
    `the test cluster's addresses must be ${Object.keys(familiesOf).join(", ")}, got ${JSON.stringify(text)}`,
  );
}

/** Formats an address for a URL, with brackets around an IPv6 address. */
export function inUrl(address: string): string {
  return address.includes(":") ? `[${address}]` : address;
}
