import { expect, onTestFinished, test, vi } from 'vitest';
import { freeAddress } from '../../../test/open/support.js';
import { failure } from '../../../test/stand-ins.js';
import { runPlainNode } from './plain-node.js';

const metrics = {
  isReady: true,
  hasQuorum: false,
  store: { keys: 4, bytes: 5 },
  partitions: { primary: 6, underReplicated: 7, withoutMajority: 8 },
  replication: { lagSeconds: 9 },
};
const ready = { node: 'a', clients: 3, members: ['alive', 'alive', 'dead'].map((state) => ({ state })), metrics };
const starting = { waitsFor: 'peers', metrics: { isReady: false } };

/** The handlers of signals are only noted, so that they do not outlive the test. */
function running(ask, http, holdsNode = true) {
  const [lines, once] = [[], vi.spyOn(process, 'once').mockReturnThis()];
  const note = (_details, text) => lines.push(text);
  const ended = runPlainNode({ ask, metrics: () => ({ holdsNode }) }, http, { info: note, error: note }).catch(
    ({ code }) => code,
  );
  const stop = () => (once.mock.calls.find(([name]) => name === 'SIGTERM')?.[1](), ended);
  onTestFinished(() => stop().then(() => once.mockRestore()));
  return { lines, stop };
}

test.each([
  ['gets ready', [starting, 'unavailable', ready, starting, ready], true, /^ready$/],
  ['is still starting', [starting], true, /^$/],
  ['fails', [{ ...ready, failure: 'disk' }], false, /has failed/],
  ['has failed metrics', [{ metrics: { hasFailed: true } }], false, /has failed/],
  ['is refused', ['unauthenticated'], 'unauthenticated', /^$/],
])('how a node ends that %s', async (_, answers, outcome, words) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const { lines, stop } = running(async () =>
    typeof answers[0] === 'string' ? failure(answers.shift()) : (answers.shift() ?? new Promise(() => {})),
  );
  await vi.advanceTimersByTimeAsync(30_000);
  expect([await stop(), lines.join(), answers]).toEqual([outcome, expect.stringMatching(words), []]);
});

test('--http needs an address', async () => {
  expect(await running(undefined, 'nine').stop()).toBe('invalid_options');
});

test('a node that stands by answers probes until it stops', async () => {
  let status = ready;
  const address = await freeAddress();
  const { lines, stop } = running(async () => status ?? failure('unavailable'), address, false);
  const get = async (path) => {
    const response = await fetch(`http://${address}${path}`);
    return `${response.status} ${(await response.text()).replaceAll(/^#.*\n|^engram_node_\w+ /gm, '').replaceAll('\n', ' ')}`;
  };
  await expect.poll(() => lines.join(), { interval: 1 }).toContain('stands by');
  for (const [path, present, expected] of [
    ['/livez', undefined, '200 alive'],
    ['/readyz?verbose', ready, '200 ready'],
    ['/readyz', starting, '503 waits for: peers'],
    ['/readyz', { ...ready, metrics: { ...metrics, isReady: false } }, '503 Node a reaches no majority.'],
    ['/readyz', undefined, '503 unavailable'],
    ['/metrics', ready, '200 1 0 2 3 4 5 6 7 8 9'],
    ['/', ready, '404'],
  ]) {
    status = present;
    expect(await get(path)).toContain(expected);
  }
  await stop();
  await expect(get('/livez')).rejects.toThrow();
});
