/** With a tiny model of random weights, because the real one would take too long to fetch and to load. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openReranker } from './reranker.js';

const size = 16;
const config = {
  model_type: 'deberta-v2',
  hidden_act: 'gelu',
  hidden_size: size,
  num_attention_heads: 2,
  num_hidden_layers: 2,
  layer_norm_eps: 1e-7,
  max_position_embeddings: 32,
  position_buckets: 8,
  position_biased_input: false,
  share_att_key: true,
};
const vocab = { '[UNK]': 0, '[CLS]': 1, '[SEP]': 2, a: 3, b: 4, c: 5 };
const tokenizer = {
  added_tokens: [],
  normalizer: null,
  pre_tokenizer: { type: 'BertPreTokenizer' },
  post_processor: { type: 'BertProcessing', cls: ['[CLS]', 1], sep: ['[SEP]', 2] },
  decoder: null,
  model: { type: 'WordPiece', unk_token: '[UNK]', continuing_subword_prefix: '##', vocab },
};

/** Numbers of 16 bits: near 1 for the factors of normalisations, and otherwise from 1/16 to 1/2 with either sign. */
function weights(): Buffer {
  const inLayers = (...names: string[]): string[] =>
    [0, 1].flatMap((layer) => names.map((name) => `deberta.encoder.layer.${layer}.${name}`));
  const projections = ['query', 'key', 'value'].map((part) => `attention.self.${part}_proj`);
  const dense = [
    ...inLayers(...projections, 'attention.output.dense', 'intermediate.dense', 'output.dense'),
    'pooler.dense',
  ];
  const norms = ['deberta.embeddings', 'deberta.encoder', ...inLayers('attention.output', 'output')];
  const part = (name: string, ...shape: number[]) => ({
    [`${name}.weight`]: shape,
    [`${name}.bias`]: shape.slice(0, 1),
  });
  const shapes: Record<string, number[]> = Object.assign(
    { 'deberta.embeddings.word_embeddings.weight': [6, size], 'deberta.encoder.rel_embeddings.weight': [16, size] },
    ...dense.map((name) => part(name, size, size)),
    ...norms.map((name) => part(`${name}.LayerNorm`, size)),
    part('classifier', 1, size),
  );
  let state = 1;
  const below = (end: number): number => (state = (state * 48_271) % 2_147_483_647) % end;
  const bits: number[] = [];
  const entries = Object.entries(shapes).map(([name, shape]) => {
    const from = 2 * bits.length;
    for (let left = shape.reduce((a, b) => a * b); left > 0; left--)
      bits.push(name.endsWith('LayerNorm.weight') ? 0x3c00 + below(256) : (below(2) << 15) + 0x2c00 + below(3_072));
    return [name, { dtype: 'F16', shape, data_offsets: [from, 2 * bits.length] }];
  });
  const table = JSON.stringify(Object.fromEntries(entries));
  const length = BigUint64Array.of(BigInt(table.length));
  return Buffer.concat([Buffer.from(length.buffer), Buffer.from(table), Buffer.from(Uint16Array.from(bits).buffer)]);
}

test('DeBERTa gives the logits of the library transformers, but for the rounding of its weights', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'engram-deberta-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [name, content] of Object.entries({ config, tokenizer, tokenizer_config: {} }))
    writeFileSync(join(folder, `${name}.json`), JSON.stringify(content));
  writeFileSync(join(folder, 'model.safetensors'), weights());
  const reranker = await openReranker({ model: folder, cacheDirectory: folder });
  onTestFinished(() => reranker.close());

  const logits = await reranker.relevance('a b', ['c', 'a b c', 'c b a', 'b b b c c c a a a b c a c c b a a c b b']);
  for (const [at, expected] of [0.398, 0.528, 0.186, -0.074].entries())
    expect(Math.abs(logits[at]! - expected)).toBeLessThan(0.03);
});
