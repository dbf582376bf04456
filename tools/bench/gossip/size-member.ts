/** One process of the benchmark of sizes. */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import { FingerprintTree } from '@engram/gossip';
import { requirePackage } from '../search/peer-packages.js';
import { openReplica, type Replica, type Subject } from './subjects.js';

const subject = process.argv[2] as Subject;
const keysPerTurn = 500;
const delays = monitorEventLoopDelay({ resolution: 5 });
let replica: Replica;
let since = process.cpuUsage();

const commands = {
  /** Fills a replica with addresses, as for a blocklist. */
  async fill(count: number) {
    replica = await openReplica(subject);
    delays.enable();
    for (let first = 0; first < count; first += keysPerTurn) {
      replica.batch(() => {
        for (let at = first; at < first + keysPerTurn; at++)
          replica.set(`${10 + (at >> 16)}.0.${(at >> 8) & 255}.${at & 255}`, at);
      });
      await nextTurn();
    }
    // A shared map hashes its last keys a second later.
    await pause(1_500);
    return replica.address;
  },
  async join(peer: string) {
    replica = await openReplica(subject, { peers: [peer] });
    const { size } = replica;
    await replica.settled;
    return size;
  },
  async close() {
    await replica.close();
    await pause(10);
  },
  begin() {
    delays.enable();
    since = process.cpuUsage();
  },
  cpuMs() {
    const { user, system } = process.cpuUsage(since);
    return (user + system) / 1e3;
  },
  longestTurnMs: () => delays.max / 1e6,
};
export type Command = keyof typeof commands;

// The CPU of loading code counts for no subject. A shared map loads a library at its first root.
if (subject === 'yjs') requirePackage('yjs');
else void new FingerprintTree().root;
process.on('message', ([command, argument]: [Command, never]) => {
  void Promise.resolve(commands[command](argument)).then((answer) => process.send!([answer]));
});
process.on('disconnect', () => process.exit());
process.send!([]);
