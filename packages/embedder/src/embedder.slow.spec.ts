/** With the real model. Where it can be neither found nor fetched, the tests that need it are skipped. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { openEmbedder, type Embedder } from './embedder.js';

/** Kept between runs. */
const cacheDirectory = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'engram-tests');
const scratch = mkdtempSync(join(tmpdir(), 'engram-embedder-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

let embedder: Required<Embedder> | undefined;
let missing = '';
try {
  embedder = await openEmbedder({ cacheDirectory });
} catch (error) {
  missing = (error as Error).message;
  if (!missing.match(/cannot be fetched(?!.*checksum)/)) throw error;
  console.warn(`cannot open the real model: ${missing}`);
}

describe.runIf(embedder !== undefined)(
  'the model minilm',
  { meta: { skipReason: 'the model minilm cannot be fetched' } },
  () => {
    afterAll(() => embedder!.close());
    const cosine = (a: Float32Array, b: Float32Array): number => a.reduce((sum, x, i) => sum + x * b[i]!, 0);

    test('gives texts that mean the same similar vectors, although they share no word', async () => {
      const [ferry, boat, cat] = await embedder!.embed([
        'The ferry to Bergen leaves at nine',
        'When does the boat go?',
        'Caroline adopted a grey cat',
      ]);
      expect(embedder!.dimension).toBe(384);
      expect(cosine(ferry!, ferry!)).toBeCloseTo(1, 5);
      expect(cosine(ferry!, boat!)).toBeGreaterThan(0.3);
      expect(cosine(cat!, boat!)).toBeLessThan(0.2);
    });

    test('gives a text the same bits alone and among others, and reads texts of any length', async () => {
      const text = 'Standup moved to half past nine';
      const [alone] = await embedder!.embed([text]);
      const many = await embedder!.embed(['', 'x'.repeat(100_000), 'word '.repeat(5_000), '漢字 🐈', text]);
      expect(many.at(-1)).toEqual(alone);
      for (const vector of many) expect(vector.every(Number.isFinite)).toBe(true);
    });

    test.each([
      'When does the boat go?',
      'cat',
      'flaky test',
      'is getUserByToken still supported',
      'WHO PAYS THE RENT',
      'where is the café that Ada likes',
    ])('gives the cue "%s" the vector of a question', async (cue) => {
      expect([await embedder!.embedCue(cue)]).toEqual(await embedder!.embed([cue], 'question'));
    });

    test.each([
      'Где хранится пароль?',
      'Redis 缓存',
      'cache 缓存策略',
      'Wann fährt die Fähre nach Bergen?',
      '¿Dónde guardamos las contraseñas?',
      'Feribot saat kaçta kalkıyor?',
      'Mấy giờ chuyến phà khởi hành?',
      'refreshAccessToken',
      'MAX_UPLOAD_BYTES',
      'src/billing/index.ts',
      '18.17.1 9f3c2ab',
      '🐈',
      '',
    ])('gives the cue "%s" no vector', async (cue) => {
      expect(await embedder!.embedCue(cue)).toBeUndefined();
    });

    test('answers one text before a hundred that came earlier', async () => {
      let areDone = false;
      const many = embedder!.embed(new Array<string>(100).fill('a long list of texts')).then(() => (areDone = true));
      await embedder!.embed(['a question']);
      expect(areDone).toBe(false);
      await many;
    });

    test('refuses more texts than it can hold, and goes on', async () => {
      const first = embedder!.embed(['x']);
      await expect(embedder!.embed(new Array<string>(4_096).fill('x'))).rejects.toMatchObject({ code: 'overloaded' });
      await first;
      expect(await embedder!.embed(['x'])).toHaveLength(1);
    });

    test.each<[unknown, unknown, string]>([
      ['hello', undefined, 'texts must be an array'],
      [['a', { text: 'b' }], undefined, 'texts[1] must be a string'],
      [[null], undefined, 'texts[0] must be a string; got null'],
      [['a'], 'query', 'role must be "text" or "question"'],
      [new Array(4_097).fill('x'), undefined, 'at most 4096 texts'],
    ])('refuses wrong arguments, and goes on (%#)', async (texts, role, why) => {
      await expect(embedder!.embed(texts as never, role as never)).rejects.toMatchObject({
        code: 'invalid_argument',
        message: expect.stringContaining(why),
      });
      expect(await embedder!.embed(['x'])).toHaveLength(1);
    });
  },
);

const e5 = await openEmbedder({ model: 'e5', cacheDirectory }).catch((error: Error) => {
  if (!error.message.match(/cannot be fetched(?!.*checksum)/)) throw error;
  console.warn(`cannot open the model e5: ${error.message}`);
  return undefined;
});
afterAll(() => e5?.close());

test.runIf(e5 !== undefined)(
  'e5 finds the answer to a question, with vectors that fit no space of minilm',
  { meta: { skipReason: 'the model e5 cannot be fetched' } },
  async () => {
    const question = 'When does the boat go?';
    const [asked] = await e5!.embed([question], 'question');
    const [ferry, cat, same] = await e5!.embed(['The ferry leaves at nine', 'Caroline adopted a grey cat', question]);
    const nearness = (other: Float32Array): number => asked!.reduce((sum, x, i) => sum + x * other[i]!, 0);
    expect(nearness(ferry!)).toBeGreaterThan(nearness(cat!) + 0.05);
    expect(same).not.toEqual(asked);
    expect([e5!.dimension, asked!.length]).toEqual([388, 388]);
  },
);

test('multilingual finds an answer across languages, with vectors that fit no space of another model', async (context) => {
  const model = await openEmbedder({ model: 'multilingual', cacheDirectory }).catch((error: Error) => {
    if (!error.message.match(/cannot be fetched(?!.*checksum)/)) throw error;
    return context.skip('the model multilingual cannot be fetched');
  });
  context.onTestFinished(() => model.close());
  const [ferry, cat] = await model.embed(['Die Fähre legt um neun Uhr ab', 'Caroline hat eine graue Katze']);
  for (const question of ['Wann geht das Schiff?', 'Когда отходит корабль?', '船什么时候开？']) {
    const asked = (await model.embedCue(question))!;
    const nearness = (other: Float32Array): number => asked.reduce((sum, x, i) => sum + x * other[i]!, 0);
    expect(nearness(ferry!), question).toBeGreaterThan(nearness(cat!) + 0.2);
  }
  expect(model.dimension).toBe(392);
}, 600_000);

test('a model that is named by its repository agrees with its ONNX export, and has a length of its own', async (context) => {
  if (embedder === undefined) return context.skip('the model minilm cannot be fetched');
  const [exported, named] = await Promise.all(
    ['minilm', 'sentence-transformers/all-MiniLM-L6-v2'].map(async (name) => {
      const model = await openEmbedder({ model: name, cacheDirectory });
      context.onTestFinished(() => model.close());
      return (await model.embed(['The ferry to Bergen leaves at nine']))[0]!;
    }),
  );
  expect(exported!.reduce((sum, x, i) => sum + x * named![i]!, 0)).toBeGreaterThan(0.97);
  expect(named!.length).toBeGreaterThan(392);
}, 600_000);

test('a model that was changed on its way is not used', async () => {
  const server = createServer((_, answer) => answer.end('{}')).listen(0, '127.0.0.1');
  await new Promise((listening) => server.once('listening', listening));
  const hub = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  await expect(openEmbedder({ cacheDirectory: scratch, hub })).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringContaining('checksum does not match'),
    hint: expect.stringContaining('tokenizer.json'),
  });
  server.close();
  await expect(openEmbedder({ cacheDirectory: scratch, hub })).rejects.toMatchObject({ code: 'unavailable' });
});

test('a mistyped name is refused with the names that are known', async () => {
  await expect(openEmbedder({ model: 'e5-small', cacheDirectory: scratch })).rejects.toThrow(
    '"e5-small" is neither a known model (minilm, e5, multilingual) nor an existing directory',
  );
});

test('a folder without a model is refused with the files that it needs', async () => {
  writeFileSync(join(scratch, 'tokenizer.json'), '{}');
  await expect(openEmbedder({ model: scratch, cacheDirectory: scratch })).rejects.toMatchObject({
    code: 'unavailable',
    hint: expect.stringContaining('onnx/model_quantized.onnx'),
  });
});
