/** Scores a folder of retrieval sets through the HTTP API of a node, beside SQLite FTS5 and MiniSearch. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { Client } from 'undici';
import { startServerProcess } from '../../e2e/harness/server-process.js';
import { engramAt, storeInNewSpace } from './engram.js';
import { loadPeers } from './peers.js';
import { render, reportOn } from './report.js';
import { readSets } from './sets.js';
import { renderThresholds, thresholdCosts, type ThresholdCost } from './thresholds.js';

const usage = `npm run bench -- retrieval --dir FOLDER [--sets a,b] [--embedder NAME] [--shuffle] [--no-peers] [--cutoffs] [--json]

  --dir       a folder with one JSON file per set
  --sets      only these, by file name without .json
  --embedder  starts the node with this model: minilm, e5, multilingual or a folder
  --shuffle   stores the memories in a random order, the same in every run
  --no-peers  scores only Engram
  --cutoffs   prints instead what each min_confidence removes, and how many answers it loses
  --json      prints the figures as JSON

A set is { "memories": [{ "id", "content" }], "questions": [{ "q", "evidence": [ids] }] }.
Memories and questions may name a "space". Memories without "when" (RFC 3339) are stored a minute apart.
MiniSearch is told the set's "language", or else the end of its name (notes-de.json), or else English.`;

/** A first start with an embedder fetches the model. */
const START_LIMIT_MS = 600_000;

try {
  await main();
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      dir: { type: 'string' },
      sets: { type: 'string' },
      embedder: { type: 'string' },
      shuffle: { type: 'boolean', default: false },
      'no-peers': { type: 'boolean', default: false },
      cutoffs: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) return console.log(usage);
  if (values.dir === undefined) throw new Error(usage);
  const sets = readSets(asTyped(values.dir), { names: values.sets?.split(','), shuffle: values.shuffle });
  if (values.cutoffs)
    return withNode(values.embedder, async (node) => {
      const costs: Record<string, ThresholdCost[]> = {};
      for (const set of sets)
        costs[set.name] = await thresholdCosts(set, (memories) => storeInNewSpace(node, memories));
      console.log(values.json ? JSON.stringify(costs, null, 2) : renderThresholds(costs));
    });
  const peers = values['no-peers'] ? { peers: [], leftOut: [] } : await loadPeers();
  const report = await withNode(values.embedder, (node) =>
    reportOn(sets, engramAt(node), peers, (set) => process.stderr.isTTY && console.error(`${set} …`)),
  );
  console.log(values.json ? JSON.stringify(report, null, 2) : render(report));
}

/** npm runs a script in the root of the clone, wherever the user is. */
function asTyped(path: string): string {
  return resolve(process.env['INIT_CWD'] ?? '.', path);
}

/** Runs the node from source, so that the figures are never those of an old build. */
async function withNode<Result>(embedder: string | undefined, use: (node: Client) => Promise<Result>): Promise<Result> {
  const dataDirectory = mkdtempSync(join(tmpdir(), 'engram-retrieval-'));
  process.once('exit', () => rmSync(dataDirectory, { recursive: true, force: true, maxRetries: 10 }));
  const server = await startServerProcess({
    from: 'source',
    dataDirectory,
    arguments:
      embedder === undefined ? [] : ['--embedder', existsSync(asTyped(embedder)) ? asTyped(embedder) : embedder],
    startLimitMs: START_LIMIT_MS,
  });
  const node = new Client(server.url);
  try {
    return await use(node);
  } finally {
    await node.destroy();
    await server.kill('SIGKILL');
  }
}
