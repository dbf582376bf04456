import { Random } from '@engram/kernel';
import { describe, expect, test } from 'vitest';
import { checkHistory, historyLines, HistoryRecorder, parseHistory, type History, type Result } from './index.js';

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
});
