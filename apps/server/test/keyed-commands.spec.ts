import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startNotesLab, type NotesLab } from './notes-lab.js';

let single: NotesLab;
beforeAll(async () => void (single = await startNotesLab()));
afterAll(() => single.close());

let spaces = 0;
function begin(lab = single) {
  const space = `keys-${++spaces}`;
  const memory = lab.client(space);
  const engram = (argv: string[], stdin = '') => lab.engram([...argv, '--space', space], { stdin });
  const values = async () =>
    Object.fromEntries((await lab.list(space)).map(({ metadata, content }) => [metadata['engram.key'], content]));
  /** Also holds the dry run to the real one. */
  async function importing(stdin: string, ...flags: string[]) {
    const summary = async (...more: string[]) => {
      const { out } = await engram(['import', '-', '--json', ...flags, ...more], stdin);
      const { stored, to_store, already_stored: same, failed, kept_keys = [], replaced_keys = [] } = JSON.parse(out);
      const kept = Object.fromEntries(kept_keys.map(({ key, reason }) => [key, reason]));
      return { stored: stored ?? to_store, same, failed, kept, replaced: replaced_keys.map(({ key }) => key).sort() };
    };
    const before = await values();
    const announced = await summary('--dry-run');
    expect(await values()).toEqual(before);
    expect(await summary()).toEqual(announced);
    return announced;
  }
  async function put(key: string, ...contents: string[]) {
    for (const content of contents) await memory.put(key, content);
  }
  return { memory, engram, values, importing, put, exported: async () => (await engram(['export'])).out };
}

const nothing = { stored: 0, same: 0, failed: 0, kept: {}, replaced: [] };
const jsonl = (...records: object[]) => records.map((record) => `${JSON.stringify(record)}\n`).join('');

test('what the destination has put or forgotten stays and is named, unless it is overwritten @slow', async () => {
  const [from, to] = [begin(), begin()];
  await to.put('earlier', 'own');
  for (const key of ['earlier', 'later', 'gone', 'new']) await from.put(key, '1', '2', '3');
  for (const key of ['later', 'gone']) await to.put(key, 'own');
  await to.memory.forgetByKey('gone');
  const file = await from.exported();
  const kept = { earlier: 'written', later: 'written', gone: 'forgotten' };
  expect(await to.importing(file)).toEqual({ ...nothing, stored: 1, kept });
  expect(await to.values()).toEqual({ earlier: 'own', later: 'own', new: '3' });
  const replaced = ['earlier', 'later'];
  expect(await to.importing(file, '--overwrite')).toEqual({ ...nothing, stored: 3, same: 1, replaced });
  await from.put('gone', '4');
  expect(await to.importing(await from.exported())).toEqual({ ...nothing, stored: 1, same: 3, replaced: ['gone'] });
  expect(await to.values()).toEqual(await from.values());
});

test('an interrupted import completes, a later export updates, and an earlier one does not @slow', async () => {
  const [from, to] = [begin(), begin()];
  for (const key of ['a', 'b', 'c']) await from.put(key, '1');
  const first = await from.exported();
  await to.importing(first.split('\n')[0]);
  expect(await to.importing(first)).toEqual({ ...nothing, stored: 2, same: 1 });
  const { id, metadata, whenMs } = await from.memory.getByKey('b');
  expect(await to.memory.getByKey('b')).toMatchObject({ id, metadata, whenMs });
  await to.memory.put('b', 'own', { metadata, whenMs });
  for (const key of ['a', 'b']) await from.put(key, '2', '3');
  expect(await to.importing(await from.exported())).toMatchObject({ replaced: ['a'], kept: { b: 'written' } });
  expect(await to.importing(first)).toEqual({ ...nothing, same: 1, kept: { a: 'newer', b: 'written' } });
  expect(await to.values()).toEqual({ a: '3', b: 'own', c: '1' });
});

test('in a cluster, an imported version does not bring the count of its source @slow', async () => {
  const cluster = await startNotesLab({
    ENGRAM_CLUSTER_ENABLED: 'true',
    ENGRAM_CLUSTER_SWIM_BIND: '127.0.0.1:0',
    ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '2',
  });
  onTestFinished(() => cluster.close());
  await fetch(`${cluster.url}/api/v1/cluster/initialize`, { method: 'POST' });
  const [from, to] = [begin(), begin(cluster)];
  for (const key of ['own', 'new']) await from.put(key, '1', '2', '3');
  await to.put('own', 'own');
  const kept = { own: 'written' };
  expect(await to.importing(await from.exported())).toEqual({ ...nothing, stored: 1, kept });
  const countOf = async (key: string) => (await to.memory.getByKey(key)).id.slice(-40, -28);
  expect(await countOf('new')).toBe(await countOf('own'));
  expect(await to.importing(await from.exported())).toEqual({ ...nothing, same: 1, kept });
  await from.put('new', '4');
  expect(await to.importing(await from.exported())).toEqual({ ...nothing, stored: 1, replaced: ['new'], kept });
});

test('a program can store an exported version again after an import gave it another id @slow', async () => {
  const [from, to] = [begin(), begin()];
  for (const values of [['1'], ['2', '3']]) {
    await from.put('plan', ...values);
    await to.importing(await from.exported());
  }
  const [{ id, content, metadata }, imported] = [await from.memory.getByKey('plan'), await to.memory.getByKey('plan')];
  expect(await to.memory.remember(content, { id, metadata })).toEqual(imported);
});

test('of two sources, the later put stays, however often each has put @slow', async () => {
  const [busy, recent, ...both] = [begin(), begin(), begin(), begin()];
  await busy.put('plan', '1', '2', '3');
  await recent.put('plan', 'recent');
  const files = [await busy.exported(), await recent.exported()];
  for (const to of both) {
    for (const file of files.reverse()) await to.importing(file);
    expect(await to.values()).toEqual({ plan: 'recent' });
  }
});

test('lines with a key update what an import has stored, in their order, and revive nothing @slow', async () => {
  const { importing, values, memory } = begin();
  const tea = (...prices: string[]) => jsonl(...prices.map((content) => ({ key: 'tea', content })));
  for (const prices of [['4', '5'], ['6'], ['5'], ['5', '7', '7']]) {
    await importing(tea(...prices));
    expect(await values()).toEqual({ tea: prices.at(-1) });
  }
  await memory.forgetByKey('tea');
  expect(await importing(tea('9'))).toEqual({ ...nothing, kept: { tea: 'forgotten' } });
});

test('a bad line with a key fails alone', async () => {
  const { importing, values, memory } = begin();
  const { id } = await memory.put('own', 'stays');
  const bad = [
    ...['', 7, 'k'.repeat(1_025)].map((key) => ({ key })),
    ...[{ id: 'mine' }, { id }, { metadata: [] }, { confidence: 2 }].map((more) => ({ key: 'k', ...more })),
    { id },
    { metadata: { 'engram.supersedes': id } },
  ];
  const file = jsonl(...[...bad, { key: 'good' }].map((fields) => ({ content: 'text', ...fields })));
  expect(await importing(file)).toEqual({ ...nothing, stored: 1, failed: bad.length });
  expect(await values()).toEqual({ own: 'stays', good: 'text' });
});

test('the commands put, correct and show a key, and do not call a replaced version forgotten @slow', async () => {
  const { engram, memory, values } = begin();
  expect((await engram(['store', 'Porto', '--key', 'ada/city'])).out).toContain('under the key ada/city');
  const first = await memory.getByKey('ada/city');
  await engram(['store', 'Graz', '--supersedes', first.id]);
  const { id } = await memory.getByKey('ada/city');
  for (const argv of [['list'], ['recall', 'Graz'], ['history', id]])
    expect((await engram(argv)).out).toContain('ada/city');
  expect(await engram(['forget', first.id])).toMatchObject({ code: 1, out: '', err: expect.stringContaining(id) });
  expect((await engram(['store', 'Rome', '--supersedes', id, '--id', 'rome'])).code).toBe(2);
  expect(await values()).toEqual({ 'ada/city': 'Graz' });
});

test('a correction names the other memories with the corrected text, which stay', async () => {
  const { engram, memory } = begin();
  for (const id of ['room-1', 'room-2']) await memory.remember('The heating is broken', { id });
  const { err } = await engram(['store', 'The heating works', '--supersedes', 'room-1']);
  expect(err).toMatch(/ {2}room-2 .*\nif you mean one of them too: engram forget .*ID\n$/);
});
