import { Random } from '@engram/kernel';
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

/** Ways in which a service can break its promises. */
interface Wrong {
  readonly loses?: boolean;
  readonly revives?: boolean;
  readonly overwrites?: boolean;
  readonly invents?: boolean;
  readonly keepsRefused?: boolean;
  readonly goesBack?: boolean;
  readonly hidesGaps?: boolean;
  readonly boasts?: boolean;
}

/** A small service that keeps records, with clients whose requests overlap, get lost and are refused. */
function historyOf(seed: number, wrong: Wrong = {}): History {
  const random = Random.fromSeed(`history ${seed}`);
  let nowMs = 0;
  const history = new HistoryRecorder(() => nowMs);
  const records = new Map<string, string>();
  const removed = new Set<string>();
  const marked = new Set<string>();
  let epoch = 1;
  let seq = 0;
  const oddly = (isWrong: boolean | undefined): boolean => isWrong === true && random.chance(0.2);
  const waiting: { atMs: number; run: () => void }[] = [];
  for (let number = 0; number < 1_200; number++) {
    nowMs += random.below(10);
    for (const { run } of waiting.splice(0)) run();
    if (random.chance(0.02)) epoch += 1;
    const client = random.pick(['anna', 'bert']);
    const key = `k${Math.max(0, Math.floor(number / 8) - random.below(6))}`;
    const dice = random.float();
    if (dice < 0.4) {
      const known = records.get(key);
      const value = known === undefined || wrong.overwrites === true ? `value ${number}` : known;
      const isMarked = key.endsWith('1') || key.endsWith('3') || key.endsWith('5');
      const end = history.begin(client, 'n1', { call: 'write', key, value, ...(isMarked && { marked: true }) });
      if (removed.has(key) || random.chance(0.1)) {
        if (oddly(wrong.keepsRefused) && !removed.has(key) && known === undefined) records.set(key, value);
        end.fail('refused');
        continue;
      }
      if (!oddly(wrong.loses)) records.set(key, value);
      if (isMarked) marked.add(key);
      const position = { partition: 0, epoch: oddly(wrong.goesBack) ? epoch - 1 : epoch, seq: (seq += 1) };
      if (random.chance(0.1)) end.info('no answer');
      else waiting.push({ atMs: nowMs, run: () => end.ok({ position }) });
    } else if (dice < 0.45) {
      const end = history.begin(client, 'n1', { call: 'remove', key });
      if (!records.has(key)) end.fail('there is none');
      else {
        if (!oddly(wrong.revives)) records.delete(key);
        removed.add(key);
        end.ok();
      }
    } else if (dice < 0.9) {
      const end = history.begin(client, 'n2', { call: 'read', key, level: random.pick(['primary', 'own', 'any']) });
      const value = oddly(wrong.invents) ? `odd ${number}` : (records.get(key) ?? null);
      if (random.chance(0.1)) end.info('no answer');
      else waiting.push({ atMs: nowMs, run: () => end.ok({ value }) });
    } else history.begin(client, 'n3', { call: 'search' }).ok(search());
  }
  return history;

  function search(): Result {
    const all = [...marked].filter((key) => records.has(key));
    const coverage = random.chance(0.5) ? 1 : random.float();
    const found = all.filter(() => random.float() < coverage);
    if (coverage === 1) return { found: all, coverage };
    return { found, partial: wrong.hidesGaps !== true, coverage: wrong.boasts === true ? 1 : coverage };
  }
}

const violated = (history: History): readonly string[] =>
  checkHistory(history).checks.flatMap(({ name, violations }) => (violations.length > 0 ? [name] : []));

describe('the check of a history', () => {
  test('finds nothing wrong in those of a service that keeps its promises', () => {
    for (let seed = 1; seed <= 200; seed++) {
      const { checks, void: reason } = checkHistory(historyOf(seed));
      expect([seed, reason, checks.flatMap(({ violations }) => violations)]).toEqual([seed, undefined, []]);
    }
  });

  test.each<[keyof Wrong, string]>([
    ['loses', 'nothing-lost'],
    ['revives', 'stays-removed'],
    ['overwrites', 'nothing-changed'],
    ['invents', 'nothing-invented'],
    ['keepsRefused', 'nothing-invented'],
    ['goesBack', 'one-primary'],
    ['hidesGaps', 'honest-searches'],
    ['boasts', 'calibrated-coverage'],
  ])('notices a service that %s: %s', (flaw, check) => {
    const found = Array.from({ length: 20 }, (_, seed) => violated(historyOf(seed, { [flaw]: true })));
    expect(found.filter((names) => names.includes(check)).length).toBeGreaterThan(5);
  });

  test('gives the same verdict after the history was written to a file', () => {
    for (const wrong of [{}, { loses: true }, { boasts: true }]) {
      const history = { ...historyOf(7, wrong), source: 'a test', healedAtMs: 5_000 };
      const read = parseHistory(historyLines(history).join('\n'));
      expect(read.source).toBe('a test');
      expect(checkHistory(read)).toEqual(checkHistory(history));
    }
  });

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
  const good = historyLines(historyOf(1));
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
