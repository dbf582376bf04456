import { inspect, isDeepStrictEqual } from 'node:util';
import type { Log } from '@engram/kernel';
import type { Client } from '../client/client.js';
import { removalsMax } from '../protocol/messages.js';
import { dumpLines, dumpToFile, restore, rowsOf } from './dump.js';
import { runPlainNode } from './plain-node.js';
import { removeMembers } from './remove.js';
import type { Flags } from './run-command.js';
import { recoverAmong } from './sides.js';
import { reportOfAll } from './status-report.js';

interface Invocation {
  readonly client: Client;
  readonly operands: readonly string[];
  readonly flags: Flags;
  readonly log: Log;
  readonly print: (line: string) => Promise<void>;
  /** Aborts when nothing more can be printed, as after `| head`. Only a command that changes nothing may stop for it. */
  readonly outputLost?: AbortSignal;
}

interface Command {
  readonly operands: readonly [least: number, most: number];
  readonly flags?: readonly string[];
  /** False sets the exit code 1. */
  run(invocation: Invocation): Promise<boolean | void>;
}

export const commands: Readonly<Record<string, Command>> = {
  node: {
    operands: [0, 0],
    flags: ['http', 'listen', 'advertise', 'expect', 'zone'],
    run: ({ client, flags, log }) => runPlainNode(client, flags.http, log),
  },
  status: { operands: [0, 0], run: status },
  list: { operands: [0, 2], run: list },
  get: {
    operands: [1, 2],
    async run({ client, operands, print, log }) {
      const value = await client.store(operands.at(-2)).get(operands.at(-1)!);
      return value === undefined ? absent(operands, log) : print(shown(value));
    },
  },
  delete: {
    operands: [1, 2],
    run: async ({ client, operands, log }) =>
      (await client.store(operands.at(-2)).delete(operands.at(-1)!)) || absent(operands, log),
  },
  dump: {
    operands: [0, 1],
    async run({ client, operands: [file = '-'], print, outputLost }) {
      if (file !== '-') return print(`Wrote ${await dumpToFile(client, file)} keys to ${file}.`);
      for await (const lines of dumpLines(client)) {
        await print(lines.join('\n'));
        if (outputLost?.aborted) return;
      }
    },
  },
  restore: {
    operands: [1, 1],
    flags: ['overwrite'],
    async run({ client, operands: [file], flags, print }) {
      const { restored, expired, present } = await restore(client, file!, flags.overwrite === true);
      await print(`Restored ${restored} keys. Left out ${expired} that have expired, and ${present} that exist.`);
    },
  },
  remove: {
    operands: [1, removalsMax],
    flags: ['yes'],
    async run({ client, operands, flags, print }) {
      const onWait = (what: string): Promise<void> => print(`Waiting for ${what}.`);
      const ids = await removeMembers(client, operands, { force: flags.yes, onWait });
      await print(`Removed ${ids.join(', ')}. Stop each, take it out of peers, and delete its directory.`);
    },
  },
  recover: { operands: [0, 0], flags: ['yes'], run: recover },
  finalize: {
    operands: [0, 0],
    run: async ({ client, print }) =>
      print(
        (await client.ask({ method: 'finalize' })) ? 'The upgrade is finalized.' : 'There is no upgrade to finalize.',
      ),
  },
};

/** How long `status` gives a node that it has started itself. */
const startMs = 5_000;

async function status({ client, print }: Invocation): Promise<boolean> {
  await client.ask({ method: 'status' });
  if (client.metrics().holdsNode) await client.ready({ signal: AbortSignal.timeout(startMs) }).catch(() => undefined);
  const { lines, isServing } = await client.withEveryNode(reportOfAll);
  await print(lines.join('\n'));
  return isServing;
}

async function list({ client, operands: [name, prefix], print, outputLost }: Invocation): Promise<void> {
  if (name !== undefined) {
    for await (const [key] of client.store(name).scan(prefix)) {
      await print(printable(key));
      if (outputLost?.aborted) return;
    }
    return;
  }
  const counts = new Map<string, number>();
  for await (const rows of rowsOf(client))
    for (const { store } of rows) counts.set(store, (counts.get(store) ?? 0) + 1);
  for (const store of [...counts.keys()].sort()) await print(`${printable(store)}\t${counts.get(store)}`);
}

async function recover({ client, flags, print }: Invocation): Promise<void> {
  const { isNeeded, survivors, lostNodes, partitions } = await client.withEveryNode((nodes) =>
    recoverAmong(nodes, !flags.yes),
  );
  if (!isNeeded) return print('The cluster has its majorities, so nothing needs to be recovered.');
  const { whole, behind, gone } = partitions;
  await print(`Survivors: ${survivors.join(', ')}. Given up: ${lostNodes.join(', ')}.`);
  await print(
    `Partitions: ${whole.length} are whole, ${behind.length} may lack acknowledged writes, and ${gone.length} begin empty.`,
  );
  await print(
    flags.yes ? 'The cluster takes writes.' : 'Nothing was changed. If the lost nodes are stopped for good, add --yes.',
  );
}

function absent(operands: readonly string[], log: Log): false {
  log.warn({}, `The store ${printable(operands.at(-2) ?? '')} has no key ${printable(operands.at(-1)!)}.`);
  return false;
}

/** Keys come from requests, and must not control the terminal. */
const printable = (text: string): string => (/^$|^"|\p{Cc}/u.test(text) ? JSON.stringify(text) : text);

/** As JSON, unless that would change the value. */
function shown(value: unknown): string {
  const json = JSON.stringify(value, (_, each: unknown) => (typeof each === 'bigint' ? null : each));
  return isDeepStrictEqual(JSON.parse(json), value)
    ? json
    : inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null });
}
