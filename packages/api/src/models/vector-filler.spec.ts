/** With a real engine and file, and a model that is replaced by a rule. */
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openEngine, type Engine } from '@engram/engine/node';
import { parseMemoryId, parseNodeId, parseSpaceId, Random } from '@engram/kernel';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { VectorFiller, type VectorFillerOptions } from './vector-filler.js';

const space = parseSpaceId('notes');
const boat = Float32Array.of(1, 0);
let directory: string;
let engine: Engine;
let embedded: string[];
let meanwhile: () => Promise<unknown>;

const file = (): string => join(directory, 'late-vectors');
const open = async (): Promise<void> => {
  const nodeId = parseNodeId('one');
  const random = Random.fromSeed('late');
  engine = await openEngine({ dataDirectory: directory, nodeId, version: 'test', random, wallClockMs: Date.now });
};
beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'engram-late-'));
  [embedded, meanwhile] = [[], async () => undefined];
  await open();
  await store('ferry', 'The ferry leaves at nine');
  await store('cat', 'Ash is a cat');
});
afterEach(async () => {
  await engine.close();
  rmSync(directory, { recursive: true });
});

let days = 0;
const store = (id: string, content: string, embedding?: Float32Array) =>
  engine.store({
    space,
    id: parseMemoryId(id),
    content,
    tags: [],
    whenMs: ++days * 1e10,
    ...(embedding && { embedding }),
  });
const best = async (embedding = boat) =>
  (await engine.recall({ spaces: [space], cue: { embedding }, limit: 1 })).memories[0]?.memory.id;

async function filler(options: Partial<VectorFillerOptions> = {}): Promise<VectorFiller> {
  const embed = async (texts: readonly string[]) => {
    embedded.push(...texts);
    await meanwhile();
    return texts.map((text) => (text.includes('ferry') ? boat : Float32Array.of(0, 1)));
  };
  const embedder = { dimension: 2, embed };
  const made = new VectorFiller({ vectors: engine.lateVectors, model: 'rule', embedder, file: file(), ...options });
  await made.restore();
  return made;
}

async function restart(options: Partial<VectorFillerOptions> = {}): Promise<VectorFiller> {
  await engine.close();
  await open();
  embedded = [];
  return filler(options);
}

test('memories from before the model are found by their meaning, stay as they were, and need no model after a restart', async () => {
  expect(await best()).toBeUndefined();
  await (await filler()).fill();
  expect([await best(), engine.lateVectors.missing()]).toEqual(['ferry', 0]);
  expect(engine.get(space, parseMemoryId('ferry'))).not.toHaveProperty('embedding');

  const again = await restart();
  expect(await best()).toBe('ferry');
  await again.fill();
  expect(embedded).toEqual([]);
});

test('the vectors of another model, and those in a damaged file, are computed again', async () => {
  await (await filler()).fill();
  await (await restart({ model: 'other' })).fill();
  expect(embedded).toHaveLength(2);

  const bytes = readFileSync(file());
  bytes[bytes.length - 8]! ^= 1;
  writeFileSync(file(), bytes);
  await (await restart({ model: 'other' })).fill();
  expect(embedded).toHaveLength(2);
});

test('the vector of a forgotten memory leaves the file, also if it is forgotten while the model works', async () => {
  await store('secret', 'My PIN is 4711');
  meanwhile = () => engine.forget(space, parseMemoryId('secret'));
  const running = await filler();
  await running.fill();
  const ofTwo = statSync(file()).size;
  await engine.forget(space, parseMemoryId('cat'));
  running.stop();
  await running.fill();
  const ofOne = statSync(file()).size;
  await engine.forget(space, parseMemoryId('ferry'));
  await (await restart()).fill();
  expect(ofTwo - ofOne).toBeGreaterThan(0);
  expect(ofOne - statSync(file()).size).toBeCloseTo(ofTwo - ofOne, -1);
});

test('a vector of a client fixes the dimension of a space as ever, and the late ones give way', async () => {
  const running = await filler();
  await running.fill();
  await store('own', 'A text with a vector of the client', Float32Array.of(1, 2, 3));
  await running.fill();
  expect(await best(Float32Array.of(1, 2, 3))).toBe('own');
  expect([embedded.length, engine.lateVectors.missing()]).toEqual([2, 2]);
  // The space `default` has no vectors, and takes any.
  expect([2, 3].map((length) => engine.lateVectors.spacesRefusing(length))).toEqual([1, 0]);
});

test('beyond the limit, the latest memories get a vector and the others are counted', async () => {
  for (let at = 0; at < 10; at++) await store(`more-${at}`, `Note ${at}`);
  const running = await filler({ memoriesMax: 9 });
  await running.fill();
  await running.fill();
  expect(embedded).toEqual([9, 8, 7, 6, 5, 4, 3, 2, 1].map((at) => `Note ${at}`));
  expect(engine.lateVectors.missing()).toBe(3);
});

test('what was computed before the model failed is kept', async () => {
  for (let at = 0; at < 10; at++) await store(`more-${at}`, `Note ${at}`);
  meanwhile = async () => embedded.length > 8 && Promise.reject(new Error('the model is gone'));
  await expect((await filler()).fill()).rejects.toThrow('gone');
  await restart();
  expect(engine.lateVectors.missing()).toBe(4);
});
