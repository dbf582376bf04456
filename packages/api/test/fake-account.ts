import { Accountant } from '@engram/engine/internal/node';
import { DEFAULT_PARTITIONS } from '@engram/placement/internal/core';

const soundEngine = {
  nodeId: 'node-1',
  partitions: DEFAULT_PARTITIONS,
  health: () => ({ status: 'healthy', reasons: [] }),
  ready: () => ({ ready: true, reasons: [] }),
  obstacles: () => ({}),
  spaceDirectory: { special: () => [], totalsOf: () => ({ spaces: 0 }) },
};

/** The account of `node-1` with a sound and empty engine, in a cluster that a test controls. */
export const accountIn = (membership, placement) =>
  new Accountant({ engine: soundEngine, membership, placement }).account();

export async function healthIn(membership, placement) {
  const { status, reasons } = await accountIn(membership, placement);
  return { status, reasons };
}

export const clusterStatusIn = async (membership, placement) => (await accountIn(membership, placement)).clusterStatus;
