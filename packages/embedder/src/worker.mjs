/** Computes vectors in a thread of its own. Plain JavaScript, so that it runs from source as well. */
import { parentPort, workerData } from 'node:worker_threads';
import { encoderOf } from './bert.mjs';
import { isMonolingual, isReadable } from './readable.mjs';
import { files, json, read, run, sessionOf, tensor, tokenizer } from './runtime.mjs';

/** The default model was trained with texts of this length. */
const tokensMax = Math.min(256, workerData.tokensMax ?? Infinity);
const charactersMax = 16 * tokensMax;

const { prefixes, pooling, lowerCases, zeros = 0 } = workerData;
const session = await sessionOf(
  files.config === undefined ? read(files.weights) : encoderOf(tensor, json(files.config)),
);

const readsOneLanguage = isMonolingual([...tokenizer.get_vocab().keys()]);
const reads = (text) =>
  !readsOneLanguage || isReadable(text.slice(0, charactersMax), (word) => tokenizer.tokenize(word));

parentPort.on('message', async ({ texts, role, skipsUnreadable }) => {
  try {
    const vectors = [];
    for (const text of texts)
      if (!skipsUnreadable || reads(text)) vectors.push(await vectorOf((prefixes?.[role] ?? '') + text));
      else vectors.push(undefined);
    parentPort.postMessage({ vectors });
  } catch (error) {
    parentPort.postMessage({ error: error instanceof Error ? error.message : String(error) });
  }
});
const [{ length: dimension }] = [await vectorOf('ready')];
parentPort.postMessage({ dimension });

/** The pooled vectors of the tokens, of length 1. One text at a time, because other texts would change its last bits. */
async function vectorOf(text) {
  const start = text.slice(0, charactersMax).replace(/\p{Surrogate}$/u, '');
  const { ids } = tokenizer.encode(lowerCases ? start.toLowerCase() : start);
  // The last token marks the end.
  const tokens = ids.length > tokensMax ? [...ids.slice(0, tokensMax - 1), ids.at(-1)] : ids;
  const { data, dims } = await run(session, tokens);
  const [rows, size] = [pooling === 'cls' ? 1 : dims.at(-2), dims.at(-1)];
  const vector = new Float32Array(size + zeros);
  for (let row = 0; row < rows; row++) for (let i = 0; i < size; i++) vector[i] += data[row * size + i];
  const length = Math.hypot(...vector);
  return vector.map((component) => component / length);
}
