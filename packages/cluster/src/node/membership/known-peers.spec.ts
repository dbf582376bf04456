import { describe, expect, test } from 'vitest';
import { withKnownPeers } from './known-peers.js';

describe('seeds with known peers', () => {
  async function all(sets: AsyncIterable<readonly string[]>): Promise<(readonly string[])[]> {
    const seen = [];
    for await (const set of sets) seen.push(set);
    return seen;
  }

  async function* saying(...sets: readonly string[][]): AsyncGenerator<readonly string[]> {
    yield* sets;
  }

  test('are the addresses from discovery and the known ones, without duplicates', async () => {
    const sets = await all(withKnownPeers(['a:1', 'b:2'], saying(['c:3', 'a:1'], []), 60_000));
    expect(sets).toEqual([
      ['c:3', 'a:1', 'b:2'],
      ['a:1', 'b:2'],
    ]);
  });

  test('are the known addresses alone if there is no discovery', async () => {
    expect(await all(withKnownPeers(['a:1'], undefined, 60_000))).toEqual([['a:1']]);
  });

  test('are the known addresses alone until discovery answers', async () => {
    let say: () => void = () => undefined;
    const said = new Promise<void>((resolve) => (say = resolve));
    async function* late(): AsyncGenerator<readonly string[]> {
      await said;
      yield ['c:3'];
    }
    const seeds = withKnownPeers(['a:1'], late(), 1);
    expect(await seeds.next()).toEqual({ done: false, value: ['a:1'] });
    say();
    expect(await seeds.next()).toEqual({ done: false, value: ['c:3', 'a:1'] });
    expect(await seeds.next()).toMatchObject({ done: true });
  });
});
