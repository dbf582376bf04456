/** The hub is a local imitation, because the real one has no model with each of these faults. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { provideHubModel } from './hub-model.js';
import { sentenceSettings } from './sentence-settings.js';

const layers = (...types) => types.map((type) => ({ type: `sentence_transformers.models.${type}`, path: type }));
const usual = {
  'config.json': { model_type: 'bert', hidden_act: 'gelu' },
  'modules.json': layers('Transformer', 'Pooling', 'Normalize'),
  'Pooling/config.json': { pooling_mode_mean_tokens: true, pooling_mode_cls_token: false },
  'tokenizer.json': {},
  'tokenizer_config.json': {},
  'model.safetensors': 1,
};

async function hubWith(changes, name = 'acme/tiny') {
  const hub = { files: { ...usual, ...changes }, sha: 'first', asked: [], status: 200, headers: {}, lfs: undefined };
  const server = createServer(({ url }, response) => {
    hub.asked.push(url);
    const siblings = Object.keys(hub.files).flatMap((rfilename) =>
      hub.files[rfilename] ? { rfilename, lfs: hub.lfs } : [],
    );
    const body = url.startsWith('/api/') ? { sha: hub.sha, siblings } : hub.files[url.split('/').slice(5).join('/')];
    response.writeHead(hub.status, url.endsWith('safetensors') ? hub.headers : {}).end(JSON.stringify(body));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const folder = mkdtempSync(join(tmpdir(), 'engram-hub-'));
  onTestFinished(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  return Object.assign(hub, {
    folder,
    provide: () => provideHubModel(name, folder, `http://127.0.0.1:${server.address().port}`),
  });
}

const prompts = (given, byDefault = null) => ({
  'config_sentence_transformers.json': { prompts: given, default_prompt_name: byDefault },
});

const models = [
  ['acme/first', { 'Pooling/config.json': { pooling_mode_cls_token: true } }, { pooling: 'cls' }],
  ['acme/named', { 'Pooling/config.json': { pooling_mode: 'cls' } }, { pooling: 'cls' }],
  [
    'acme/short',
    { 'sentence_bert_config.json': { max_seq_length: 75, do_lower_case: true } },
    { tokensMax: 75, lowerCases: true },
  ],
  ['acme/prompted', prompts({ query: 'Q: ' }), { pooling: 'mean', prefixes: { text: '', question: 'Q: ' } }],
  ['acme/default', prompts({ any: 'A: ' }, 'any'), { prefixes: { text: 'A: ', question: 'A: ' } }],
  [
    'acme/e5-base-tuned',
    prompts({ query: '', document: '' }),
    { prefixes: { text: 'passage: ', question: 'query: ' } },
  ],
];

test.each(models)('the files of %s state its pooling and prefixes', async (name, files, expected) => {
  expect(await sentenceSettings(name, async (path) => ({ ...usual, ...files })[path])).toMatchObject(expected);
});

test.each(models)('%s gets its own pooling and prefixes @slow', async (name, files, expected) => {
  expect(await (await hubWith(files, name)).provide()).toMatchObject(expected);
});

test.each([
  ['its architecture is mpnet', { 'config.json': { model_type: 'mpnet' } }],
  ['alibi positions', { 'config.json': { ...usual['config.json'], position_embedding_type: 'alibi' } }],
  ['not a sentence model', { 'modules.json': undefined }],
  ['a Dense layer', { 'modules.json': layers('Transformer', 'Pooling', 'Dense') }],
  [
    'mean_tokens and max_tokens',
    { 'Pooling/config.json': { pooling_mode_mean_tokens: true, pooling_mode_max_tokens: true } },
  ],
  [
    'leaves out the prompt',
    { ...prompts({ query: 'Q' }), 'Pooling/config.json': { pooling_mode: 'mean', include_prompt: false } },
  ],
  ['no tokenizer.json', { 'tokenizer.json': undefined }],
])('a model is refused before its weights are fetched: %s', async (reason, files) => {
  const hub = await hubWith(files);
  await expect(hub.provide()).rejects.toMatchObject({
    message: expect.stringContaining(reason),
    details: { refused: true },
  });
  expect(hub.asked.join()).not.toContain('safetensors');
});

test.each([
  ['nor a public model', { status: 401 }, true],
  ['larger than 512 MiB', { headers: { 'content-length': 2 ** 30 } }, true],
  ['the response is 500', { status: 500 }, undefined],
  ['checksum', { lfs: { sha256: 'other' } }, undefined],
])('a failed download says whether to try again: %s', async (reason, fault, refused) => {
  const error = await Object.assign(await hubWith({}), fault)
    .provide()
    .catch((thrown) => thrown);
  expect([error.message, error.details?.refused]).toEqual([expect.stringContaining(reason), refused]);
});

test('a fetched model needs no hub, and a damaged file comes from its first commit', async () => {
  const hub = await hubWith({});
  const first = await hub.provide();
  Object.assign(hub, { sha: 'second', asked: [] });
  expect(await hub.provide()).toEqual(first);
  writeFileSync(join(hub.folder, 'model.safetensors'), '');
  await hub.provide();
  expect(hub.asked).toEqual(['/acme/tiny/resolve/first/model.safetensors']);
  expect(readFileSync(join(hub.folder, 'model.safetensors'), 'utf8')).toBe('1');
});
