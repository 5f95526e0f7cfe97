// Decides which seeds of the archive's simulator run etcd. They are a small share, because each poll is an event.

export const etcdSeeds = { first: 110, step: 10 };

export function isEtcdSeed(seed: number): boolean {
  return seed >= etcdSeeds.first && seed % etcdSeeds.step === 0;
}
