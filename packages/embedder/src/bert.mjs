/**
 * Makes models for the ONNX runtime of the weights of BERT (Devlin et al. 2019) or DeBERTa V3 (He et al. 2023), as their authors publish
 * them: `model.safetensors`, and the content of `config.json`. The inputs are `word_vectors`, `position_ids` and, for BERT, `token_type_ids` of one text.
 * The table of word vectors is up to four fifths of the weights, and a text needs only a few rows, so it stays in the file.
 */
import { Graph } from './onnx.mjs';

/** The output has a vector for each token. */
export function encoderOf(tensor, config) {
  const { graph, tokens } = layersOf(tensor, config, { onlyFirst: false });
  return graph.modelOf(tokens);
}

/** The output is one logit. */
export function crossEncoderOf(tensor, config) {
  if (tensor('classifier.bias').numbers.length !== 1) throw new Error('it has more than one output');
  const { graph, tokens, dense, gelu } = layersOf(tensor, config, { onlyFirst: true });
  const pooled = dense(tokens, 'pooler.dense');
  return graph.modelOf(dense(isDeberta(config) ? gelu(pooled) : graph.apply('Tanh', [pooled]), 'classifier'));
}

/** With `onlyFirst`, the last layer computes only the first token. */
function layersOf(tensor, config, { onlyFirst }) {
  if (!(config.model_type === 'bert' || isDeberta(config)) || config.hidden_act !== 'gelu')
    throw new Error('it is neither BERT nor DeBERTa V3 with GELU');
  const heads = config.num_attention_heads;
  const headSize = config.hidden_size / heads;

  const graph = new Graph();
  const apply = graph.apply.bind(graph);
  const weights = (name) => graph.constant(tensor(name).numbers, tensor(name).shape);
  const scalar = (value) => graph.constant(Float32Array.of(value), []);
  const whole = (...values) => graph.constant(BigInt64Array.from(values, BigInt));
  const add = (a, b) => apply('Add', [a, b]);
  const times = (a, b) => apply('Mul', [a, b]);
  const normalised = (x, name) =>
    apply('LayerNormalization', [x, weights(`${name}.weight`), weights(`${name}.bias`)], {
      epsilon: config.layer_norm_eps,
    });
  const gelu = (x) =>
    times(times(x, add(apply('Erf', [apply('Div', [x, scalar(Math.SQRT2)])]), scalar(1))), scalar(0.5));
  const dense = (x, name) => apply('Gemm', [x, weights(`${name}.weight`), weights(`${name}.bias`)], { transB: 1 });
  const roughDense = (x, name) => {
    const { bytes, shape, scales } = quantized(tensor(`${name}.weight`));
    const [rough, scale, zero] = graph.applyMany('DynamicQuantizeLinear', 3, [x]);
    const sums = apply('Cast', [apply('MatMulInteger', [rough, graph.constant(bytes, shape), zero])], { to: 1 });
    return add(times(sums, times(scale, graph.constant(scales))), weights(`${name}.bias`));
  };
  const embedded = (input, name) => apply('Gather', [weights(`embeddings.${name}.weight`), input]);
  const inHeads = (x, perm) => apply('Transpose', [apply('Reshape', [x, whole(-1, heads, headSize)])], { perm });

  const positions = graph.input('position_ids');
  let tokens = graph.input('word_vectors', Float32Array);
  if (!isDeberta(config)) {
    tokens = add(tokens, embedded(graph.input('token_type_ids'), 'token_type_embeddings'));
    tokens = add(tokens, embedded(positions, 'position_embeddings'));
  }
  tokens = normalised(tokens, 'embeddings.LayerNorm');
  const distances = isDeberta(config) && distancesOf(graph, positions, config);
  const distanceVectors = distances && normalised(weights('encoder.rel_embeddings.weight'), 'encoder.LayerNorm');

  for (let layer = 0; layer < config.num_hidden_layers; layer++) {
    const at = `encoder.layer.${layer}`;
    const cut = (x, axis) =>
      onlyFirst && layer === config.num_hidden_layers - 1 ? apply('Gather', [x, whole(0)], { axis }) : x;
    const asking = cut(tokens, 0);
    const nameOf = (part) => `${at}.attention.self.${part}${distances ? '_proj' : ''}`;
    const byHead = (x, part, perm) => inHeads(roughDense(x, nameOf(part)), perm);
    const queries = byHead(asking, 'query', [1, 0, 2]);
    const keys = byHead(tokens, 'key', [1, 2, 0]);
    let fits = apply('MatMul', [queries, keys]);
    if (distances) {
      // A token also asks for a distance, and a distance for a token. The runtime computes `dense` of constants once.
      const ofDistances = (part, perm) =>
        inHeads(apply('Gather', [dense(distanceVectors, nameOf(part)), distances.rows]), perm);
      const ofPairs = (all, axis) => apply('GatherElements', [all, cut(distances.ofPairs, 1)], { axis });
      fits = add(fits, ofPairs(apply('MatMul', [queries, ofDistances('key', [1, 2, 0])]), 2));
      fits = add(fits, ofPairs(apply('MatMul', [ofDistances('query', [1, 0, 2]), keys]), 1));
    }
    const attention = apply('Softmax', [times(fits, scalar(1 / Math.sqrt((distances ? 3 : 1) * headSize)))]);
    const read = apply('MatMul', [attention, byHead(tokens, 'value', [1, 0, 2])]);
    const joined = apply('Reshape', [apply('Transpose', [read], { perm: [1, 0, 2] }), whole(-1, config.hidden_size)]);
    const attended = normalised(
      add(roughDense(joined, `${at}.attention.output.dense`), asking),
      `${at}.attention.output.LayerNorm`,
    );
    const wide = gelu(roughDense(attended, `${at}.intermediate.dense`));
    tokens = normalised(add(roughDense(wide, `${at}.output.dense`), attended), `${at}.output.LayerNorm`);
  }
  return { graph, tokens, dense, gelu };
}

function isDeberta(config) {
  return config.model_type === 'deberta-v2' && config.share_att_key === true && config.position_biased_input === false;
}

/**
 * DeBERTa knows the distances between tokens and not their positions. `rows` has the row of the weights for each distance that the text has,
 * from the lowest. `ofPairs` has the place in `rows` for each head and each pair of tokens.
 */
function distancesOf(graph, positions, config) {
  const { position_buckets: middle, max_position_embeddings: tokensMax, num_attention_heads: heads } = config;
  const exact = middle / 2;
  // Long distances share their rows.
  const stepsOf = (length) =>
    length <= exact
      ? length
      : exact + Math.ceil((Math.log(length / exact) / Math.log((tokensMax - 1) / exact)) * (exact - 1));
  const allRows = Array.from({ length: 2 * tokensMax - 1 }, (_, at) => at - tokensMax + 1).map(
    (distance) => middle + Math.sign(distance) * stepsOf(Math.abs(distance)),
  );

  const apply = graph.apply.bind(graph);
  const whole = (values, shape) => graph.constant(BigInt64Array.from(values, BigInt), shape);
  const last = apply('Gather', [positions, whole([-1])]);
  const used = [apply('Sub', [whole([tokensMax - 1]), last]), apply('Add', [whole([tokensMax]), last])];
  const pairs = apply('Sub', [apply('Reshape', [positions, whole([-1, 1])]), positions]);
  return {
    rows: apply('Slice', [whole(allRows), ...used]),
    ofPairs: apply('Expand', [apply('Add', [pairs, last]), whole([heads, 1, 1])]),
  };
}

/** With 8 bits, sums of products overflow on processors that have AVX2 but not VNNI. */
const stepsMax = 63;

/** A matrix in 7 bits, transposed, with a scale for each output. */
function quantized({ shape: [outputs, inputs], numbers }) {
  const bytes = new Int8Array(numbers.length);
  const scales = new Float32Array(outputs);
  for (let output = 0; output < outputs; output++) {
    const row = numbers.subarray(output * inputs, (output + 1) * inputs);
    scales[output] = row.reduce((largest, x) => Math.max(largest, Math.abs(x)), 1e-12) / stepsMax;
    for (let input = 0; input < inputs; input++)
      bytes[input * outputs + output] = Math.round(row[input] / scales[output]);
  }
  return { bytes, shape: [inputs, outputs], scales };
}
