import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '@engram/kernel';
import { nameOf, type Servers } from './servers.js';

export const faultKinds = ['all', 'processes', 'network'] as const;
export type FaultKind = (typeof faultKinds)[number];
export type FaultTarget = Pick<
  Servers,
  'hosts' | 'members' | 'nowMs' | 'start' | 'end' | 'signal' | 'areSettled' | 'replicas'
>;
type Faults = Readonly<Record<string, (server: number) => Promise<void>>>;

const failoverMsMax = 60_000;
/** Long enough for each side to fail over, or to take provisional writes. */
const splitMs = 15_000;

/** Each fault is over when it resolves, but for the cuts. */
export function faultsOf(servers: FaultTarget, random: Random, kind: FaultKind): Faults {
  const { hosts } = servers;
  const othersOf = (server: number): number[] => [...servers.members].filter((each) => each !== server);
  /** Most faults outlast a failover. */
  const aWhile = (): Promise<void> => pause(500 + random.below(5_000));
  const restart = async (server: number, how?: 'SIGTERM'): Promise<void> => {
    await servers.end(server, how);
    await aWhile();
    servers.start(server);
  };
  const freeze = async (server: number): Promise<void> => {
    servers.signal(server, 'SIGSTOP');
    await aWhile();
    servers.signal(server, 'SIGCONT');
  };
  const isReplaced = async (server: number): Promise<boolean> => {
    const replicas = await servers.replicas(othersOf(server)[0]);
    return replicas !== undefined && [...replicas.values()].every(([primary]) => primary !== nameOf(server));
  };
  const processes: Faults = {
    kill: (server) => restart(server),
    stop: (server) => restart(server, 'SIGTERM'),
    'kill all': async () => void (await Promise.all([...servers.members].map((server) => restart(server)))),
    pause: freeze,
    // Some spaces have one replica of three left.
    async 'two away'(server) {
      await Promise.all([restart(server), random.pick([restart, freeze])(random.pick(othersOf(server)))]);
    },
    async 'kill until replaced'(server) {
      // Only a cluster that has all its replicas is sure to fail over.
      if (!(await servers.areSettled())) return restart(server);
      await servers.end(server);
      try {
        for (const untilMs = servers.nowMs() + failoverMsMax; !(await isReplaced(server)); await pause(500))
          if (servers.nowMs() > untilMs)
            throw new Error(`server ${server} is still a primary after ${failoverMsMax / 1_000} s`);
        await aWhile();
      } finally {
        servers.start(server);
      }
    },
  };
  const network: Faults = {
    async cut(server) {
      hosts.partition([server], othersOf(server));
      await aWhile();
    },
    async 'one-way cut'(server) {
      hosts.cut(othersOf(server), [server]);
      await aWhile();
    },
    async 'one-way cut outwards'(server) {
      hosts.cut([server], othersOf(server));
      await pause(splitMs);
    },
    async split(server) {
      const pair = [server, random.pick(othersOf(server))];
      hosts.partition(
        pair,
        othersOf(server).filter((each) => !pair.includes(each)),
      );
      await pause(splitMs);
    },
    // Each reaches only its two neighbours. Among three that would be everybody, so there the ring is open.
    async ring(server) {
      const ring = [server, ...othersOf(server)];
      const near = ring.length > 3 ? [1, ring.length - 1] : [1];
      for (const [at, sender] of ring.entries())
        hosts.cut(
          [sender],
          ring.filter((_, other) => !near.includes(Math.abs(other - at))),
        );
      await pause(splitMs);
    },
    // It wakes up among clients, and no other node can tell it that it was replaced.
    async 'pause behind a cut'(server) {
      hosts.partition([server], othersOf(server));
      await freeze(server);
      await pause(2_000);
    },
    // It starts with writes that no other node has.
    async 'restart behind a cut'(server) {
      hosts.partition([server], othersOf(server));
      await pause(1_500);
      await servers.end(server);
      servers.start(server);
      await pause(6_000);
    },
  };
  return { all: { ...processes, ...network }, processes, network }[kind];
}
