/** The default workload of `engram bench`: stores and recalls at a fixed rate. */
import { Random } from '@engram/kernel';
import { atFixedRate } from '@engram/kernel/internal/node';
import type { ApiClient } from '@engram/contract/client/api-client';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { Progress } from '@engram/terminal/progress';
import { costOf, otherAddresses, processorSeconds } from './nodes.js';
import { lateMs, underWayMax, type BenchOptions } from './options.js';
import { Answers, render, round } from './report.js';

/** Returns the exit code. */
export async function bench(cli: Cli, client: ApiClient, options: BenchOptions): Promise<number> {
  const { rate, duration, recalls, connections, space } = options;
  const addresses = options.everyNode === true ? await otherAddresses(cli, client) : [];
  const asked = client.with({ connections });
  const nodes = [asked, ...addresses.map((address) => asked.at(address))] as const;
  const total = Math.max(1, Math.floor((rate * duration) / 1_000));
  const stored = new Answers();
  const recalled = new Answers();
  const ids: string[] = [];
  let late = 0;
  let underWay = 0;
  const progress = new Progress(cli, { label: 'asking', total, format: String });
  const processorBefore = await processorSeconds(client);
  const began = performance.now();
  try {
    const send = async (at: number, due: number): Promise<void> => {
      const isRecall = Math.floor((at + 1) * recalls) > Math.floor(at * recalls);
      const answers = isRecall ? recalled : stored;
      if (underWay === underWayMax) return answers.refused('not sent');
      if (performance.now() - due > lateMs) late += 1;
      const node = nodes[at % nodes.length]!;
      underWay += 1;
      await answers.time(due, async () => {
        if (isRecall) await node.recall({ cue: { text: cueOf(at) }, spaces: [space] });
        else ids.push((await node.store({ content: sentenceOf(at), memory_space: space })).id);
      });
      underWay -= 1;
      progress.update(at + 1, `${underWay} under way`);
    };
    // The space must be there before it is searched.
    ids.push((await client.store({ content: sentenceOf(0), memory_space: space })).id);
    await atFixedRate(rate, (sent) => sent >= total || cli.interrupted.aborted, send);
    const seconds = (performance.now() - began) / 1_000;
    progress.stop();
    const processor = await costOf(client, processorBefore, stored.count + recalled.count);
    const found = {
      rate,
      seconds: round(seconds),
      nodes: nodes.length,
      late,
      stores: stored.summary(seconds),
      recalls: recalled.summary(seconds),
      ...(processor && { processor }),
    };
    print(
      cli.stdout,
      options.json === true ? jsonText(found) : render({ stores: found.stores, recalls: found.recalls }, found),
    );
    return stored.hasRefused || recalled.hasRefused ? exitCodes.partial : exitCodes.ok;
  } finally {
    progress.stop();
    if (options.keep !== true) await forgetAll(client, ids, space, connections);
    if (ids.length > 0) print(cli.stderr, `${ids.length} memories stay in the space ${space}`);
    for (const node of nodes) node.close();
  }
}

/** Forgets memories and takes their ids off the list. Stops when the node refuses. */
async function forgetAll(client: ApiClient, ids: string[], space: string, atOnce: number): Promise<void> {
  const forget = async (): Promise<void> => {
    for (let id = ids.pop(); id !== undefined; id = ids.pop()) {
      try {
        await client.forget(id, space);
      } catch {
        ids.push(id);
        return;
      }
    }
  };
  await Promise.all(Array.from({ length: atOnce }, forget));
}

const words =
  'harbour winter letter garden copper violin market river lantern sister engine bakery mountain ticket island teacher pepper window journey blanket captain museum orchard signal velvet kitchen thunder passport glacier notebook'.split(
    ' ',
  );

function sentenceOf(at: number): string {
  const random = Random.fromSeed(`bench ${at}`);
  return `Note ${at}: ${Array.from({ length: 12 }, () => random.pick(words)).join(' ')}.`;
}

/** Two words that some of the memories have. */
function cueOf(at: number): string {
  const random = Random.fromSeed(`cue ${at}`);
  return `${random.pick(words)} ${random.pick(words)}`;
}
