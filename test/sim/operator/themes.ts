// Some faults only do harm in a rare combination. The multiples of each step draw their events from one such group, so that a few
// hundred seeds reach it. Mutants name the step of the theme that catches them.
export const themes = {
  capacity: { step: 13, events: /runs out of volumes|replaces members|requests more memory/ },
  survivor: { step: 17, events: /late kubelets|picks a survivor|is cut off/ },
  bootstrap: {
    step: 19,
    events: /changes the storage|deletes PVCs|deletes Pods|loses|crashes|scales|is cut off/,
  },
  // The worlds of the next three themes have constraints that the others lack (constraints.ts), and draw more other events.
  nodes: { step: 7, events: /relabels|Pending Pods|replaces members|restarts$|drains/ },
  admission: { step: 9, events: /webhook|LimitRange|quota's scope|memory|replaces members/ },
  zones: { step: 23, events: /scales|is killed/ },
  founders: { step: 31, events: /while the operator is down/ },
} as const;

export type Theme = keyof typeof themes;

/** operator.test.ts names these seeds for situations that they only reach without a theme. */
const plainSeeds: readonly number[] = [653932803, 800039744];

export function themeOf(seed: number): Theme | undefined {
  if (plainSeeds.includes(seed)) return undefined;
  return (Object.keys(themes) as Theme[]).find((name) => seed % themes[name].step === 0);
}
