import { diskLatency, SimulatedSocket, type Listeners } from '@engram/cluster/testing';
import { parseNodeId } from '@engram/kernel';
import type { SimEnv } from '@engram/kernel/sim';
import { simulatedDatabase } from '@engram/memory/testing';
import { slowFileSystem } from '@engram/replication/testing';
import { simulatedMachine } from '@engram/swim/testing';
import type { NodeHost } from '@engram/engine/internal/open-node';
import type { Machine } from './machine.js';

/**
 * The ports of one process of a node. Everything runs in virtual time and is derived from the seed of the
 * simulation.
 */
export function portsOf(env: SimEnv, machine: Machine, listeners: Listeners): NodeHost {
  const { clock } = env;
  const wallClockMs = (): number => env.wallClockMs();
  const dice = env.random.fork('disk');
  let nonces = 0;
  const syncMs = (): number => machine.syncMs * diskLatency(dice);
  return {
    clock,
    wallClockMs,
    random: env.random.fork('node'),
    files: slowFileSystem(machine.files, clock, syncMs),
    simulated: {
      directory: {
        path: '/data',
        walPath: '/data/wal',
        storePath: '/data/store',
        nodeId: parseNodeId(machine.id),
        release: async () => undefined,
      },
      database: simulatedDatabase(machine.tables, {
        clock,
        commitMs: () => 2 * syncMs(),
        isFull: () => machine.files.isFull,
      }),
    },
    nonce: () => `${env.id} ${env.bootNumber} ${++nonces}`,
    connect: (address) => SimulatedSocket.connect(listeners.at('out'), address),
    swim: simulatedMachine(env, listeners.at(machine.swimAddress)),
  };
}
