import { ManualClock, parseMemoryId } from '@engram/kernel';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { cases } from '../../../../../tools/testing/test-tier.js';
import { memoryWith, someSpace } from '../../../test/memory-fixtures.js';
import type { Cue, RecallResult } from '../../core/cue.js';
import type { Memory } from '../../core/memory.js';
import type { TableReader } from '../../core/table/guarded-table.js';
import { LazyIndex } from '../../core/small-spaces/lazy-index.js';
import { UnreadTexts } from '../../core/backlog/unread-texts.js';
import { simulatedThreads } from '../../testing/simulated-threads.js';
import { PooledRecalls } from './pooled-recalls.js';

const words = 'tea coffee dog puppy ferry harbour kubernetes kuberentes yesterday who?'.split(' ');
const text = fc.array(fc.constantFrom(...words), { minLength: 1, maxLength: 4 }).map((list) => list.join(' '));
const id = fc.nat(59).map((n) => parseMemoryId(`m${n}`));
const vector = fc.nat(5).map((n) => Float32Array.of(1, n));
const options = { limit: 100, explain: true };

const cue = fc.oneof<fc.Arbitrary<Cue>[]>(
  fc.record({ text, superseded: fc.boolean() }),
  fc.record({ text }),
  fc.record({ text, embedding: vector }),
  fc.constant({ tags: ['work'] }),
);
const stepOf = <Kind extends string, Fields>(kind: Kind, weight: number, fields: fc.Arbitrary<Fields>) => ({
  weight,
  arbitrary: fields.map((own) => ({ kind, ...own })),
});
const rarely = <Value>(value: fc.Arbitrary<Value>) => fc.oneof(fc.constant(undefined), fc.constant(undefined), value);
const step = fc.oneof(
  stepOf('toggle', 8, fc.record({ id, text, embedding: rarely(vector), older: rarely(id), isRead: fc.nat(9) })),
  stepOf('recall', 8, fc.record({ cue })),
  stepOf('wait', 4, fc.record({ ms: fc.constantFrom(0, 1, 1, 2, 5, 600) })),
  stepOf('vector', 1, fc.record({ id, vector })),
  stepOf('recall-at-once', 1, fc.record({ cue })),
  stepOf('ask', 1, fc.record({ id })),
  stepOf('hold', 1, fc.constant({})),
  stepOf('hold-slowly', 1, fc.constant({})),
);
const fate = fc.oneof(
  { weight: 20, arbitrary: fc.integer({ min: 1, max: 3 }) },
  { weight: 1, arbitrary: fc.constantFrom('dies' as const, 'hangs' as const) },
);
/** They are added and removed in one turn, so no recall may find one. */
const passing = Array.from({ length: 40 }, (_, n) => memoryWith(`passing${n}`, words.join(' '), { tags: ['work'] }));
const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test('a recall on a thread equals one on the main thread at some moment between its call and its answer @slow', async () => {
  let sent = 0;
  const steps = fc.array(step, { minLength: 30, maxLength: 80 });
  await fc.assert(
    fc.property(steps, fc.array(fate, { minLength: 20, maxLength: 40 }), async (list, fates) => {
      const clock = new ManualClock();
      let turn = 0;
      const nextMs = () => {
        sent++;
        return turn === 0 ? ++turn : fates[turn++ % fates.length]!;
      };
      const pool = new PooledRecalls(simulatedThreads({ clock, nextMs }), { clock }, () => 0);
      const [index, model] = [new LazyIndex(new UnreadTexts()), new LazyIndex(new UnreadTexts())];
      const both = <Result>(act: (one: LazyIndex) => Result): void => expect(act(index)).toEqual(act(model));
      const stored = new Map<string, Memory>();
      const add = (memory: Memory): void => {
        stored.set(memory.id, memory);
        both((one) => one.add(memory));
      };
      for (let n = 0; n < 40; n++) add(memoryWith(`m${n}`, words[n % words.length]!, { whenMs: n * 1_000 }));

      const open = new Set<{ readonly cue: Cue; readonly allowed: RecallResult[] }>();
      const answers: Promise<unknown>[] = [];
      let heldSize: number | undefined;
      const holder: TableReader = { revoke: () => (heldSize = undefined) };
      for (const next of list) {
        if (next.kind === 'toggle') {
          const { embedding, older } = next;
          const known = stored.get(next.id);
          const fields = {
            ...(embedding && { embedding }),
            ...(older && { metadata: { 'engram.supersedes': older } }),
          };
          if (stored.delete(next.id)) both((one) => one.remove(next.id, next.isRead > 0 ? known : undefined));
          else add(memoryWith(next.id, next.text, { tags: ['work'], ...fields }));
          both((one) => [one.has(next.id), one.hasVector(next.id)]);
        } else if (next.kind === 'recall') {
          const asked = { cue: next.cue, allowed: [model.recall(next.cue, options)] };
          open.add(asked);
          const found =
            pool.recall(
              { space: someSpace, index, cue: next.cue },
              options,
              { inTime: () => true, readTexts: () => index.table!.asApplied.readTexts() },
              (result) => result,
            ) ?? index.recall(next.cue, options);
          answers.push(Promise.resolve(found).then((result) => open.delete(asked) && [asked.allowed, result]));
        } else if (next.kind === 'wait') {
          clock.advance(next.ms);
          await settled();
        } else if (next.kind === 'hold-slowly') {
          const slow: TableReader = { hurry: () => undefined, revoke: () => undefined };
          index.table!.enter(slow);
          for (const memory of passing) both((one) => one.add(memory));
          for (const memory of passing) both((one) => one.remove(memory.id, memory));
          index.table!.leave(slow);
        } else if (next.kind === 'vector') both((one) => one.addVector(next.id, next.vector));
        else if (next.kind === 'recall-at-once') both((one) => one.recall(next.cue, options));
        else if (next.kind === 'ask') both((one) => [one.isSuperseded(next.id), one.idsWithoutVector(3)]);
        else if (heldSize === undefined && index.table!.enter(holder)) heldSize = index.size;
        else heldSize = void index.table!.leave(holder);

        both((one) => [one.size, one.withoutVector, one.dimension]);
        if (heldSize !== undefined) expect(index.table!.asApplied.size).toBe(heldSize);
        if (next.kind === 'toggle' || next.kind === 'vector')
          for (const { cue: asked, allowed } of open) allowed.push(model.recall(asked, options));
      }
      index.table!.leave(holder);
      clock.advance(120_000);
      await settled();

      expect(open.size).toBe(0);
      for (const [allowed, result] of (await Promise.all(answers)) as [RecallResult[], RecallResult][])
        expect(allowed).toContainEqual(result);
      await pool.close();
    }),
    { numRuns: cases(30) },
  );
  expect(sent).toBeGreaterThan((100 * cases(30)) / 30);
});
