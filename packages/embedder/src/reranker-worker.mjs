/** Runs a cross-encoder in a thread of its own. Plain JavaScript, so that it runs from source as well. */
import { parentPort, workerData } from 'node:worker_threads';
import { crossEncoderOf } from './bert.mjs';
import { files, json, run, sessionOf, tensor, tokenizer } from './runtime.mjs';

/** They bound the time for one text. */
const tokensMax = { question: 48, both: 160 };

const { times, plus } = workerData.scale ?? { times: 1, plus: 0 };
const session = await sessionOf(crossEncoderOf(tensor, json(files.config)));
const [start, separator] = tokenizer.encode('').ids;

parentPort.on('message', async ({ question, text }) => {
  try {
    parentPort.postMessage({ relevance: await relevanceOf(question, text) });
  } catch (error) {
    parentPort.postMessage({ error: error instanceof Error ? error.message : String(error) });
  }
});
await relevanceOf('ready?', 'ready');
parentPort.postMessage({});

/** One text at a time, because other texts would change the result. */
async function relevanceOf(question, text) {
  const asked = tokensOf(question).slice(0, tokensMax.question);
  const first = [start, ...asked, separator];
  const tokens = [...first, ...passageOf(tokensOf(text), new Set(asked), tokensMax.both - first.length - 1), separator];
  return times * (await run(session, tokens, first.length)).data[0] + plus;
}

function tokensOf(text) {
  return tokenizer.encode(text).ids.slice(1, -1);
}

/** Of a long text, the passage that has the most of the question. Tokens that the text has often count less. */
function passageOf(tokens, asked, length) {
  const counts = new Map();
  for (const token of tokens) if (asked.has(token)) counts.set(token, (counts.get(token) ?? 0) + 1);
  let best = { from: 0, weight: 0 };
  const step = length >> 2;
  for (let from = 0; from < tokens.length; from += step) {
    let weight = 0;
    for (const token of new Set(tokens.slice(from, from + 2 * step))) weight += 1 / (counts.get(token) ?? Infinity);
    if (weight > best.weight) best = { from, weight };
  }
  // What was found is the middle half of the passage.
  const from = Math.max(0, Math.min(best.from - step, tokens.length - length));
  return tokens.slice(from, from + length);
}
