import { describe, expect, test } from 'vitest';
import {
  checkHistory,
  historyLines,
  HistoryRecorder,
  parseHistory,
  type History,
  type ReadLevel,
  type Request,
  type Result,
} from './index.js';

const violated = (history: History): readonly string[] =>
  checkHistory(history).checks.flatMap(({ name, violations }) => (violations.length > 0 ? [name] : []));

describe('the check of a history', () => {
  test('says when too little happened to prove anything', () => {
    const history = new HistoryRecorder(() => 0);
    history.begin('anna', undefined, { call: 'write', key: 'k', value: 'v' }).ok();
    expect(checkHistory(history).void).toContain('only 1 writes were acknowledged');
  });

  /** The verdict on some requests of one client, one after another, between enough other ones. */
  const verdictOn = (requests: readonly (readonly [node: string, request: Request, result: Result])[]) => {
    let nowMs = 0;
    const history = new HistoryRecorder(() => (nowMs += 1));
    for (let number = 0; number < 20; number++) {
      const key = `other ${number}`;
      history.begin('bert', 'n1', { call: 'write', key, value: key }).ok();
    }
    for (const [node, request, result] of requests) {
      if (node === 'healed') history.healed();
      else history.begin('anna', node, request).ok(result);
      nowMs += 5_000;
    }
    for (let number = 0; number < 20; number++) {
      const key = `other ${number}`;
      history.begin('bert', 'n1', { call: 'read', key, level: 'primary' }).ok({ value: key });
    }
    return [violated(history), checkHistory(history).void];
  };
  const write = ['n1', { call: 'write', key: 'k', value: 'v' }, {}] as const;
  const remove = ['n1', { call: 'remove', key: 'k' }, {}] as const;
  const healed = ['healed', { call: 'search' }, {}] as const;
  const read = (node: string, level: ReadLevel, value: string | null) =>
    [node, { call: 'read', key: 'k', level }, { value }] as const;

  test.each<[string, Parameters<typeof verdictOn>[0], string[]]>([
    [
      'replicas that differ for ever',
      [write, healed, read('n1', 'copy', 'v'), read('n2', 'copy', null)],
      ['nothing-lost', 'replicas-equal'],
    ],
    [
      'a search that finds what was removed',
      [write, remove, ['n1', { call: 'search' }, { found: ['k'] }]],
      ['honest-searches'],
    ],
    ['a search that finds what nobody wrote', [['n1', { call: 'search' }, { found: ['k'] }]], ['honest-searches']],
    ['a loss that any replica shows after the faults', [write, healed, read('n1', 'any', null)], ['nothing-lost']],
    ['a removal before the first write, which is none', [remove, write, read('n1', 'primary', 'v')], []],
  ])('judges %s', (_, requests, checks) => expect(verdictOn(requests)).toEqual([checks, undefined]));

  test('does not accept a service from which nobody could read the records at the end', () => {
    expect(verdictOn([write, healed])[1]).toBe('1 acknowledged records were not read once the faults were over');
  });

  test('holds provisional writes, and the replicas of single nodes, to the promise only after the faults', () => {
    const historyWith = (healedAtMs: number | undefined): History => {
      let nowMs = 0;
      const history = new HistoryRecorder(() => (nowMs += 1));
      history.begin('anna', 'n1', { call: 'write', key: 'k', value: 'v' }).ok({ provisional: true });
      for (const level of ['primary', 'copy'] as const)
        history.begin('anna', 'n2', { call: 'read', key: 'k', level }).ok({ value: null });
      return { ...history, operations: history.operations, ...(healedAtMs !== undefined && { healedAtMs }) };
    };
    expect(violated(historyWith(undefined))).toEqual([]);
    expect(violated(historyWith(100))).toEqual([]);
    expect(checkHistory(historyWith(2.5)).checks[0]!.violations).toHaveLength(2);
  });
});

describe('a damaged history', () => {
  const history = new HistoryRecorder(() => 0);
  history.begin('anna', 'n1', { call: 'write', key: 'k', value: 'v' }).ok();
  const good = historyLines(history);
  test.each<[string, readonly string[], RegExp]>([
    [
      'with a line that is cut off',
      [...good, '{"at":3,"op"'],
      /line \d+ of the history is no JSON object; it may be cut/,
    ],
    ['of another program', ['{"a":1}'], /line 1 .* does not say that this is a history/],
    ['of a later version', ['{"history":"engram","version":9}'], /has version 9; this program reads version 1/],
    ['without operations', good.slice(0, 1), /has no operations/],
    [
      'that ends what has not begun',
      [good[0]!, '{"at":1,"op":4,"type":"ok"}'],
      /line 2 .* ends operation 4, which has not/,
    ],
    ['that begins something twice', [...good, good[1]!], /begins operation \d+ again/],
    [
      'whose search has no list',
      [good[0]!, '{"at":1,"op":0,"type":"invoke","client":"a","call":"search"}', '{"at":2,"op":0,"type":"ok"}'],
      /line 3 .* without the list `found`/,
    ],
    ['with a huge number', [good[0]!, '{"at":1,"op":1e12,"type":"ok"}'], /`op`/],
    [
      'with a strange call',
      [good[0]!, '{"at":1,"op":0,"type":"invoke","client":"a","call":"eat"}'],
      /unknown call "eat"/,
    ],
  ])('%s is refused with the number of the line', (_, lines, message) => {
    expect(() => parseHistory(lines.join('\n'))).toThrow(message);
  });
});

describe('requests for one key', () => {
  const write = (more = {}) => ({ call: 'write', key: 'k', value: 'v', ...more });
  const remove = (more = {}) => ({ call: 'remove', key: 'k', ...more });
  const read = (value, more = {}) => ({ call: 'read', key: 'k', level: 'primary', value, ...more });
  const search = (startMs, more = {}) => ({ call: 'search', found: [], startMs, endMs: startMs, ...more });
  const inEpoch = (epoch, partition = 0) => write({ position: { partition, epoch, seq: 1 } });
  const marked = write({ marked: true });

  test.each([
    ['a loss', [write(), read(null)], ['nothing-lost']],
    ['a miss as the write ends', [write(), read(null, { startMs: 5 })], []],
    ['a miss that says it is partial', [write(), read(null, { partial: true })], []],
    ['a miss at any replica', [write(), read(null, { level: 'any' })], []],
    ['a miss of an own write', [write(), read(null, { level: 'own' })], ['nothing-lost']],
    ['a miss of the write of another client', [write(), read(null, { level: 'own', client: 'bert' })], []],
    ['a miss after a write of unknown outcome', [write({ outcome: 'info' }), read(null)], []],
    ['a miss after a removal of unknown outcome', [write(), remove({ outcome: 'info' }), read(null)], []],
    ['a miss after a refused removal', [write(), remove({ outcome: 'fail' }), read(null)], ['nothing-lost']],
    ['a miss as a removal begins', [write(), read(null), remove({ startMs: 15 })], []],
    ['a miss between two writes', [write(), read(null), write()], ['nothing-lost']],
    ['a miss after a removal', [write(), remove(), read(null)], []],
    ['a hit after a removal', [write(), remove(), read('v')], ['stays-removed']],
    ['a hit after a provisional removal', [write(), remove({ provisional: true }), read('v')], []],
    ['a write after a removal', [write(), remove(), write()], ['stays-removed']],
    ['a second value', [write(), write({ value: 'w' })], ['nothing-changed']],
    ['a second, provisional value', [write(), write({ value: 'w', provisional: true })], []],
    ['a read of a second value', [write(), write({ value: 'w', outcome: 'info' }), read('w')], ['nothing-changed']],
    ['a hit before the write', [read('v'), write()], ['nothing-invented']],
    ['a hit as the write begins', [read('v'), write({ startMs: 5 })], []],
    ['the value of another key', [write({ key: 'other' }), read('v')], ['nothing-invented']],
    ['a refused value', [write({ outcome: 'fail' }), read('v')], ['nothing-invented']],
    ['a value that was refused at first', [write({ outcome: 'fail' }), write(), read('v')], []],
    ['epochs that grow', [inEpoch(1), inEpoch(1), inEpoch(2)], []],
    ['an earlier epoch', [inEpoch(1), inEpoch(3), inEpoch(2)], ['one-primary']],
    ['an earlier epoch at the same time', [inEpoch(2), { ...inEpoch(1), startMs: 5 }], []],
    ['an earlier epoch of another partition', [inEpoch(2), inEpoch(1, 1)], []],
    ['a search that is two seconds behind', [marked, search(2_005)], []],
    ['a search that is further behind', [marked, search(2_006)], ['honest-searches']],
    ['a partial search', [marked, search(2_006, { partial: true })], []],
    ['a complete search', [marked, search(2_006, { found: ['k'] })], []],
    ['a search after a removal', [marked, remove(), search(2_006)], []],
  ])('with %s get their verdict, also from a file', (_, requests, checks) => {
    const operations = requests.map((request, at) => ({
      client: 'anna',
      node: 'n1',
      outcome: 'ok',
      startMs: 10 * at,
      endMs: 10 * at + 5,
      ...request,
    }));
    expect(violated({ operations })).toEqual(checks);
    expect(violated(parseHistory(historyLines({ operations }).join('\n')))).toEqual(checks);
  });
});
