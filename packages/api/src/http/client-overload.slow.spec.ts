/** `@engram/client` against a scripted node, on a fake clock. */
import { EngramClient } from '@engram/client';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
  vi.advanceTimersByTime(1);
});
afterEach(() => void vi.useRealTimers());

const refusal = (code, status, more = {}) =>
  Response.json({ error: { code, message: 'm', hint: 'h', ...more } }, { status });
const overloaded = () => refusal('overloaded', 429, { retryable: true, retry_after_ms: 500 });
const failing = (code) => Promise.reject(new TypeError('fetch failed', { cause: { code, message: 'why' } }));
const outcomeOf = (call) =>
  call.then(
    () => 'ok',
    (error) => error,
  );
const times = (length, call) => Array.from({ length }, () => outcomeOf(call()));
const settled = async (calls) => (await vi.advanceTimersByTimeAsync(30_000), Promise.all(calls));

/** A node that serves one item at a time, also for callers who have left. */
function steadyNode(itemMs, options = { timeoutMs: 2_000 }) {
  const node = { items: 0, freeAt: 0 };
  const fetch = (url, { body, signal }) => {
    const results = [JSON.parse(body)].flat().map(() => ({ outcome: 'stored', memories: [] }));
    node.items += results.length;
    node.freeAt = Math.max(node.freeAt, performance.now()) + itemMs * results.length;
    return new Promise((resolve, reject) => {
      setTimeout(
        () => resolve(Response.json(url.endsWith('batch') ? results : results[0])),
        node.freeAt - performance.now(),
      );
      signal.addEventListener('abort', () => reject(signal.reason));
    });
  };
  return { node, memory: new EngramClient({ fetch, ...options }) };
}

test.each([
  ['remember', 4],
  ['recall', 40],
])('at three times the capacity, each call of %s succeeds or is never sent', async (method, itemMs) => {
  const { node, memory } = steadyNode(itemMs);
  const calls = [];
  for (let ms = 0; ms < 4_000; ms += 200) {
    calls.push(...times(600 / itemMs, () => memory[method]('tea')));
    await vi.advanceTimersByTimeAsync(200);
  }
  const failed = (await settled(calls)).filter((outcome) => outcome !== 'ok');
  expect(node.items).toBeGreaterThan(4_000 / itemMs);
  expect(calls.length - failed.length).toBe(node.items);
  expect(failed.every(({ message, details }) => /not sent/.test(message) && !details.indeterminate)).toBe(true);
});

test('a burst may use nearly all of its time', async () => {
  const { memory } = steadyNode(2);
  expect(new Set(await settled(times(15 * 64, () => memory.remember('tea'))))).toEqual(new Set(['ok']));
});

test('a burst outlasts the default time limit, but not one that was given', async () => {
  const burst = (ofClient, ofCall) => {
    const { memory } = steadyNode(7, ofClient);
    return settled(times(1_700, () => memory.remember('tea', ofCall))).then((all) => all.every((one) => one === 'ok'));
  };
  const limit = { timeoutMs: 10_000 };
  expect([await burst({}), await burst(limit), await burst({}, limit)]).toEqual([true, false, false]);
});

test('a burst ends within the default time limit of the latest response', async () => {
  const { node, memory } = steadyNode(7, {});
  let ended = 0;
  times(2_000, () => memory.remember('tea').finally(() => ended++));
  await vi.advanceTimersByTimeAsync(1_000);
  node.freeAt = 1e6;
  await vi.advanceTimersByTimeAsync(11_000);
  expect(ended).toBe(2_000);
});

test('a call does not wait for the burst of another space', async () => {
  const { memory } = steadyNode(4);
  times(1_000, () => memory.remember('tea'));
  expect(await settled(times(1, () => memory.remember('tea', { space: 'quiet' })))).toEqual(['ok']);
});

test('refusals for overload are retried within a budget, which a bulk load does not need', async () => {
  const fetch = vi.fn(async () => overloaded());
  const memory = new EngramClient({ fetch });
  const errors = await settled(times(640, () => memory.remember('tea', { timeoutMs: 29_000 })));
  expect(errors.every(({ code, details }) => code === 'overloaded' && !details.indeterminate)).toBe(true);
  expect(fetch).toHaveBeenCalledTimes(10 + 32);

  fetch.mockResolvedValueOnce(overloaded()).mockResolvedValueOnce(Response.json([{}]));
  expect(await settled([memory.rememberMany([{ content: 'tea' }])])).toMatchObject([{ stored: 1 }]);
});

test.each([
  ['remember', (memory) => memory.remember('tea'), true],
  ['rememberMany', (memory) => memory.rememberMany([{ content: 'tea' }]), true],
  ['forget', (memory) => memory.forget('one'), true],
  ['forgetMatching', (memory) => memory.forgetMatching({ tag: 'a' }, { confirm: true }), true],
  ['recall', (memory) => memory.recall('tea'), undefined],
])('a failure of %s says whether an earlier attempt may have changed something', async (_, call, afterLoss) => {
  const after = (code, then) =>
    outcomeOf(call(new EngramClient({ fetch: vi.fn(then).mockImplementationOnce(() => failing(code)) })));
  const errors = await settled(
    [overloaded, () => refusal('forbidden', 403)].flatMap((then) => [
      after('ECONNRESET', then),
      after('ECONNREFUSED', then),
    ]),
  );
  expect(errors.map(({ details }) => details.indeterminate)).toEqual([afterLoss, undefined, afterLoss, undefined]);
});

test.each(['CERT_HAS_EXPIRED', 'ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION'])('%s is tried once at each URL', async (tls) => {
  const fetch = vi.fn(() => failing(tls));
  const memory = new EngramClient({ url: ['https://a.invalid', 'https://b.invalid'], fetch });
  for (const { retryable, details } of await settled(times(2, () => memory.remember('tea'))))
    expect([retryable, details]).toEqual([false, { tls }]);
  expect(fetch.mock.calls.map(([url]) => new URL(url).host)).toEqual(['a.invalid', 'b.invalid']);
});
