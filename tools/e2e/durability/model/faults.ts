import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '@engram/kernel';
import type { Servers } from './servers.js';

/** Each fault is over when it resolves, but for the cuts. */
export function faultsOf(
  servers: Servers,
  random: Random,
): Readonly<Record<string, (server: number) => Promise<void>>> {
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
  return {
    kill: (server) => restart(server),
    stop: (server) => restart(server, 'SIGTERM'),
    'kill all': async () => void (await Promise.all([...servers.members].map((server) => restart(server)))),
    pause: freeze,
    async cut(server) {
      hosts.partition([server], othersOf(server));
      await aWhile();
    },
    async 'one-way cut'(server) {
      hosts.cut(othersOf(server), [server]);
      await aWhile();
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
}
