/** What both tiers of multicast-source.spec.ts use. */
import { networkInterfaces } from 'node:os';
import type { SelfRegistration } from '../src/source.js';
import { multicastSource, type MulticastSource, type MulticastSourceOptions } from '../src/node/multicast-source.js';

/**
 * A random group, so that tests that run at the same time, in this or another working tree, do not affect each other.
 */
export const group = `239.255.${1 + Math.floor(Math.random() * 250)}.${1 + Math.floor(Math.random() * 250)}:${20_000 + Math.floor(Math.random() * 20_000)}`;
const loopback =
  Object.entries(networkInterfaces()).find(([, addresses]) =>
    addresses?.some(({ address }) => address === '127.0.0.1'),
  )?.[0] ?? 'lo';
export const closing: (() => Promise<unknown>)[] = [];

export function sourceOf(options: Partial<MulticastSourceOptions> = {}): MulticastSource {
  const source = multicastSource({
    cluster: 'orders',
    group,
    interface: loopback,
    ttl: 0,
    announceMs: 100,
    ...options,
  });
  closing.push(() => source.close?.() ?? Promise.resolve());
  return source;
}

export const self = (nodeId: string, swim: string, more: Partial<SelfRegistration> = {}): SelfRegistration => ({
  cluster: 'orders',
  nodeId,
  swim,
  ...more,
});
