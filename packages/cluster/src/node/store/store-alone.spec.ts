import { expect, test } from 'vitest';
import { recordedLog, SteppedClock } from '../../../test/stand-ins.js';
import { StoreAlone } from './store-alone.js';
import { encodeBatch, escaped } from './store-codec.js';
import { StoreState } from './store-state.js';
import { withStore } from './with-store.js';

const [root, range] = [{ epoch: 0, number: 0 }, { partition: 0 }];
const batch = encodeBatch({
  epoch: 1,
  number: 1,
  parent: root,
  committed: root,
  now: 0,
  zeroAt: 0,
  roomBytes: 0,
  versionsAbove: 0,
  commands: [],
});
const entriesOf = (...payloads) => payloads.map((payload) => ({ partition: 0, payload: Buffer.from(payload) }));

function program() {
  const [state, calls] = [new StoreState(new SteppedClock()), []];
  const note = (method, bytes) => calls.push(`${method} ${batch.equals(bytes) ? 'look-alike' : bytes}`);
  const own = {
    apply: ([{ payload }]) => note('apply', payload),
    merge: (part) => note('merge', part),
    check: (payload) => note('check', payload),
    remove: () => calls.push('remove'),
    snapshot: () => 7,
  };
  return { state, calls, machine: withStore(own, state) };
}

test('a node without a state machine warns once, and hands on each entry and part once', () => {
  const [log, { machine, calls, state }] = [recordedLog(), program()];
  const alone = new StoreAlone(new StoreState(new SteppedClock()), log);
  alone.apply(entriesOf('a', batch, 'a', escaped(batch)));
  for (const part of [Buffer.from('b'), batch]) alone.merge(part, range);
  for (const part of alone.snapshot(range)) machine.merge(part, range);
  expect([calls, state.snapshot(0), alone.snapshot(range).length, log.lines.length]).toEqual([
    ['apply a', 'apply look-alike', 'merge b'],
    [batch],
    4,
    1,
  ]);
  alone.remove(range);
  expect(alone.snapshot(range)).toEqual([]);
  alone.apply(entriesOf('a'));
  expect(log.lines).toHaveLength(2);
  expect(() => alone.check(Buffer.from('a'))).not.toThrow();
});

test('a state machine sees only its own entries, and a partition leaves both', () => {
  const { machine, calls, state } = program();
  for (const payload of [batch, escaped(batch)]) {
    machine.check(payload);
    machine.apply(entriesOf(payload));
  }
  machine.remove(range);
  expect([calls, state.snapshot(0), machine.snapshot(range)]).toEqual([
    ['check look-alike', 'apply look-alike', 'remove'],
    [],
    7,
  ]);
});
