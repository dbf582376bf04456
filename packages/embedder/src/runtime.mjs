/** What the threads of all models need. Plain JavaScript, so that it runs from source as well. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { workerData } from 'node:worker_threads';
import { Tokenizer } from '@huggingface/tokenizers';
import { lazyFile, tensorsOf } from './safetensors.mjs';

/** @type {Record<string, string>} The paths of the files of the model in its folder. */
export const files = workerData.files;
export const read = (path) => readFileSync(join(workerData.folder, path));
export const json = (path) => JSON.parse(read(path).toString());

export const tokenizer = new Tokenizer(json(files.tokenizer), json(files.tokenizerConfig));
/** Finds the weights by their names. Undefined for a model in the ONNX format. */
export const tensor = files.config && tensorsOf(lazyFile(join(workerData.folder, files.weights)));
const words = tensor?.('embeddings.word_embeddings.weight');
const runtime = await loadRuntime();

/** One thread adds in one order, so equal texts have equal results. */
export function sessionOf(model) {
  return runtime.InferenceSession.create(model, { intraOpNumThreads: 1, interOpNumThreads: 1, logSeverityLevel: 3 });
}

/** The output of a model for the tokens of one text, or of two texts of which the second begins at `secondFrom`. */
export async function run(session, tokens, secondFrom = Infinity) {
  const inputs = {
    input_ids: (token) => token,
    attention_mask: () => 1,
    token_type_ids: (_, at) => Number(at >= secondFrom),
    position_ids: (_, at) => at,
  };
  // Models that come in the ONNX format take a batch of texts.
  const shape = files.config === undefined ? [1, tokens.length] : [tokens.length];
  const tensorOf = (name) =>
    name === 'word_vectors'
      ? new runtime.Tensor('float32', words.rows(tokens), [tokens.length, words.shape[1]])
      : new runtime.Tensor('int64', BigInt64Array.from(tokens.map(inputs[name]), BigInt), shape);
  const outputs = await session.run(Object.fromEntries(session.inputNames.map((name) => [name, tensorOf(name)])));
  return outputs[session.outputNames[0]];
}

/** The native runtime is several times as fast, but cannot be installed everywhere. */
async function loadRuntime() {
  const native = await import('onnxruntime-node').catch(() => undefined);
  if (native) return native.default ?? native;
  const portable = await import('onnxruntime-web');
  portable.env.wasm.numThreads = 1;
  return portable;
}
