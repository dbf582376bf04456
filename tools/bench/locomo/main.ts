/**
 * Measures the quality of recall: stores real conversations, asks real questions, and counts how much of the
 * evidence is among the first answers. The baseline is a plain BM25 on the same text.
 *
 *   npm run bench -- locomo [--dir DIRECTORY] [--vectors FILE] [--url http://127.0.0.1:7432] [--json]
 *   npm run bench -- locomo --compare [--dir DIRECTORY]... [--with EMBEDDER[,RERANKER[,HITS]]]... [--cache DIRECTORY]
 *                                       prints one table of all folders and of ./records instead, also with the local models;
 *                                       `--with none` uses no model
 *   npm run bench -- locomo --not-stored ...  with the same options: prints how well a confidence tells that an answer is not stored
 *   npm run bench -- locomo --patterns 12     prints the largest patterns of each conversation instead
 *   npm run bench -- locomo --expand          prints what the topics of a recall add instead
 *
 * With --url it uses the public API of a running server, otherwise the index in this process. With --vectors it also
 * measures vectors, alone and together with the text; topics are then found with their help. Any model can produce them; for all-MiniLM-L6-v2:
 *
 *   npm run --silent bench -- locomo --texts | python3 tools/bench/minilm/embed.py MODEL_FOLDER > vectors.jsonl
 *
 * The data (LoCoMo, CC BY-NC 4.0) is not part of this project. Its folder is set with --dir or ENGRAM_LOCOMO_DIR;
 * the default is ./records. Other conversations in the same format work as well.
 */
import { homedir } from 'node:os';
import { basename, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { readVectors } from '../minilm/vectors.js';
import { byWords, comparisonOf } from './comparison.js';
import { readConversations } from './dataset.js';
import { recallInProcess, searchBy, searchInProcess } from './in-process.js';
import type { Asked } from './measure.js';
import { withModels } from './models.js';
import { notStoredOf } from './not-stored.js';
import { expansionOf } from './expansion.js';
import { largestPatterns } from './largest-patterns.js';
import { overHttp } from './over-http.js';
import { render, reportOn } from './report.js';

const records = join(import.meta.dirname, 'records');

const { values } = parseArgs({
  options: {
    dir: { type: 'string', multiple: true },
    compare: { type: 'boolean', default: false },
    'not-stored': { type: 'boolean', default: false },
    with: {
      type: 'string',
      multiple: true,
      default: ['minilm', 'minilm,ms-marco', 'e5', 'e5,ms-marco', 'e5,mxbai', 'e5,mxbai,30'],
    },
    cache: {
      type: 'string',
      default: join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'engram-tests'),
    },
    vectors: { type: 'string' },
    url: { type: 'string' },
    texts: { type: 'boolean', default: false },
    patterns: { type: 'string' },
    expand: { type: 'boolean', default: false },
    json: { type: 'boolean', default: false },
  },
});
const given = values.dir ?? [process.env['ENGRAM_LOCOMO_DIR'] ?? ''].filter(Boolean);
const empty = given.find((folder) => readConversations(folder) === undefined);
if (empty !== undefined) {
  console.error(
    `There are no conversations in ${resolve(empty)}. Give a folder of their JSON files with --dir or ENGRAM_LOCOMO_DIR.`,
  );
  process.exit(2);
}
if (given.length === 0)
  console.error('Using only the two conversations of the project. --dir gives others, such as LoCoMo.');
const conversations = readConversations(given[0] ?? records)!;
const vectors = values.vectors === undefined ? undefined : readVectors(values.vectors);

if (values.compare || values['not-stored']) {
  const sets = [...given, records].map((folder) => ({
    name: basename(folder),
    conversations: readConversations(folder)!,
  }));
  const all = sets.flatMap((set) => set.conversations);
  const models = await withModels(
    values.with.filter((choice) => choice !== 'none'),
    all,
    values.cache,
  );
  try {
    const searches = models.systems.map(({ name, recall }) => ({ name, search: searchBy(recall) }));
    if (values.compare) console.log(await comparisonOf(sets, [...byWords(), ...searches]));
    if (values['not-stored'])
      console.log(await notStoredOf(sets, [{ name: 'Engram by words', recall: recallInProcess() }, ...models.systems]));
  } finally {
    await models.close();
  }
} else if (values.texts) {
  for (const { turns, questions } of conversations) {
    for (const text of [...turns.map(({ content }) => content), ...questions.map((question) => question.text)])
      console.log(JSON.stringify(text));
  }
} else if (values.patterns !== undefined) {
  for (const conversation of conversations)
    console.log(largestPatterns(conversation, Number(values.patterns), vectors));
} else if (values.expand) {
  console.log(await expansionOf(conversations, vectors));
} else {
  const http = values.url === undefined ? undefined : overHttp(values.url, vectors);
  try {
    for (const conversation of conversations) await http?.store(conversation);
    const ways: readonly Asked[] = vectors === undefined ? ['text'] : ['text', 'text and vector', 'vector'];
    const report = await reportOn(
      conversations,
      ways.map((asked) => ({
        name: `Engram ${values.url === undefined ? '(in process)' : `at ${values.url}`}, ${asked}`,
        search: http?.search(asked) ?? searchInProcess({}, { asked, vectors }),
      })),
    );
    console.log(values.json ? JSON.stringify(report, null, 2) : render(report));
  } finally {
    await http?.close();
  }
}
