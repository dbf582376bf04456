/** Tests how import handles an overloaded node, with a server whose answers a test defines. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { EngramError } from '@engram/kernel';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { fakeCli, run, type FakeCliOptions, type Ran } from '../../../test/fake-cli.js';
import { withRetries } from '@engram/import/retry';

type Answer = (lines: readonly { content: string; id: string }[], response: ServerResponse) => void;

let server: Server | undefined;
afterEach(async () => {
  const closing = server;
  server = undefined;
  if (closing !== undefined) await new Promise((resolve) => (closing.close(resolve), closing.closeAllConnections()));
});

/** Imports `stdin` into a node that returns the given answers to its batches in order. */
async function importInto(
  answers: Answer[],
  stdin: string,
  options: FakeCliOptions = {},
): Promise<Ran & { readonly batches: string[][] }> {
  const batches: string[][] = [];
  const listening = createServer((request, response) => void answer(request, response));
  server = listening;
  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    let body = '';
    for await (const piece of request) body += String(piece);
    if (request.method === 'GET') return void response.end('{"models":[]}');
    const lines = body
      .split('\n')
      .filter(Boolean)
      .map((line) => JSON.parse(line) as { content: string; id: string });
    batches.push(lines.map(({ content }) => content));
    answers.shift()!(lines, response);
  };
  await new Promise<void>((resolve) => listening.listen(0, '127.0.0.1', resolve));
  const url = `http://127.0.0.1:${(listening.address() as AddressInfo).port}`;
  return { ...(await run(['import', '-', '--url', url], { ...options, stdin })), batches };
}

const drafts = (...contents: string[]) => contents.map((content) => `${JSON.stringify({ content })}\n`).join('');
const storeAll: Answer = (lines, response) =>
  response.end(lines.map((_, i) => `{"line":${i + 1},"outcome":"stored"}\n`).join(''));
const refuse =
  (status: number, code: string, extra: object = {}): Answer =>
  (_lines, response) =>
    void response
      .writeHead(status)
      .end(JSON.stringify({ error: { code, message: `${code}!`, hint: 'wait', retryable: true, ...extra } }));

test('progress is shown while the first chunk is under way', async () => {
  let cli;
  const slowly: Answer = async (lines, response) => {
    cli.advance(5_000);
    while (cli.printed.err === '') await new Promise((resolve) => setTimeout(resolve, 50));
    storeAll(lines, response);
  };
  const stdin = drafts(...Array.from({ length: 20 }, (_, at) => `note ${at}`));
  const { err } = await importInto([storeAll, slowly], stdin, { onStart: (given) => (cli = given) });
  expect(err).toMatch(/^importing: .*, 20 lines: 16 stored/);
});

test('a request to an overloaded node is retried after the delay that it names', async () => {
  let pauses: readonly number[] = [];
  const answers = [
    refuse(429, 'overloaded', { retry_after_ms: 7 }),
    refuse(503, 'not_ready'),
    refuse(503, 'not_ready'),
    storeAll,
  ];
  const { code, out, batches } = await importInto(answers, drafts('a', 'b'), {
    onStart: (cli) => (pauses = cli.pauses),
  });
  expect([code, out]).toEqual([0, '2 lines: 2 stored, 0 stored before, 0 failed\n']);
  expect(batches).toEqual([
    ['a', 'b'],
    ['a', 'b'],
    ['a', 'b'],
    ['a', 'b'],
  ]);
  expect(pauses).toEqual([7]);
});

test('the pauses between retries grow', async () => {
  const timesMs: number[] = [];
  const attempt = (): Promise<never> => {
    timesMs.push(Date.now());
    return Promise.reject(new EngramError('unavailable', 'no primary'));
  };
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const failed = expect(withRetries({ ...fakeCli(), firstRetryMs: undefined }, attempt)).rejects.toThrow('no primary');
  await vi.runAllTimersAsync();
  await failed;
  const pausesMs = timesMs.slice(1).map((atMs, retry) => atMs - timesMs[retry]!);
  for (const [retry, leastMs] of [200, 400, 800, 1_600, 3_200].entries()) {
    expect(pausesMs[retry]).toBeGreaterThanOrEqual(leastMs);
    expect(pausesMs[retry]).toBeLessThanOrEqual(2 * leastMs);
  }
  expect(pausesMs.slice(5)).toEqual([5_000, 5_000, 5_000, 5_000, 5_000]);
});

test('the import fails when a node stays overloaded', async () => {
  const { code, err, batches } = await importInto(
    Array.from({ length: 11 }, () => refuse(429, 'overloaded')),
    drafts('a'),
  );
  expect([code, batches.length]).toEqual([1, 11]);
  expect(err).toMatch(/^stopped after 1 line: 0 stored, .*\nerror: overloaded!\nhint: wait\n$/);
});

test('only lines that were refused with a retryable error are sent again', async () => {
  const someRefused: Answer = (_lines, response) =>
    response.end(
      '{"line":1,"outcome":"stored"}\n{"line":2,"outcome":"refused","error":{"code":"overloaded","message":"full","retryable":true}}\n{"line":3,"outcome":"already_stored"}\n',
    );
  const { code, out, batches } = await importInto([someRefused, storeAll], drafts('a', 'b', 'c'));
  expect([code, out]).toEqual([0, '3 lines: 2 stored, 1 stored before, 0 failed\n']);
  expect(batches).toEqual([['a', 'b', 'c'], ['b']]);
});

const lostResponse: Answer = (_lines, response) => void response.destroy();
const unsureLine: Answer = (_lines, response) =>
  response.end(
    '{"line":1,"outcome":"refused","error":{"code":"unavailable","message":"m","retryable":true,"indeterminate":true}}\n',
  );

test.each<[string, Answer]>([
  ['a lost response', lostResponse],
  ['a response that stops early', (_lines, response) => response.end()],
  ['a timeout of a proxy', (_lines, response) => response.writeHead(504).end()],
  ['a line with an unknown outcome', unsureLine],
])('retries name their age from %s on, so that they refill no deleted space', async (_name, unsure) => {
  const ages: unknown[] = [];
  let advance: (ms: number) => void;
  const answers = [refuse(503, 'not_ready'), unsure, refuse(503, 'not_ready'), storeAll].map(
    (answer): Answer =>
      (lines, response) => {
        ages.push(response.req.headers['x-engram-retry-age']);
        advance(100);
        answer(lines, response);
      },
  );
  const { code } = await importInto(answers, drafts('a'), { onStart: (cli) => (advance = cli.advance) });
  expect([code, ages]).toEqual([0, [undefined, undefined, '100', '200']]);
});

test('a permanent error stops the import and reports the progress', async () => {
  const { code, out, err, batches } = await importInto(
    [refuse(507, 'capacity_exhausted', { retryable: false })],
    drafts('a'),
  );
  expect([code, out]).toEqual([1, '']);
  expect(err).toBe(
    'stopped after 1 line: 0 stored, 0 stored before, 0 failed; run the command again to continue\nerror: capacity_exhausted!\nhint: wait\n',
  );
  expect(batches).toEqual([['a']]);
});

test('a full node stops the import, and its refusal is printed once', async () => {
  const error = { code: 'capacity_exhausted', message: 'RAM is full', hint: 'add nodes', retryable: false };
  const fullAfterTwo: Answer = (lines, response) =>
    response.end(
      lines
        .map(
          (_, i) =>
            `${JSON.stringify({ line: i + 1, ...(i < 2 ? { outcome: 'stored' } : { outcome: 'refused', error }) })}\n`,
        )
        .join(''),
    );
  const { code, err, batches } = await importInto(
    [fullAfterTwo],
    drafts(...Array.from({ length: 1_100 }, (_, i) => String(i))),
  );
  expect([code, batches.length]).toEqual([1, 1]);
  expect(err).toMatch(/^stopped after 512 lines: 2 stored, .*\nerror: RAM is full\nhint: add nodes\n$/);
});

test('a file of any length is sent in chunks of limited size', async () => {
  const { batches, out } = await importInto(
    [storeAll, storeAll, storeAll, storeAll],
    drafts(...Array.from({ length: 1_100 }, (_, i) => String(i))),
  );
  expect(batches.map(({ length }) => length)).toEqual([16, 496, 512, 76]);
  expect(out).toBe('1100 lines: 1100 stored, 0 stored before, 0 failed\n');
});

test('without a terminal, progress is printed as occasional lines', async () => {
  const slow: Answer = (lines, response) => (clock.advance(6_000), storeAll(lines, response));
  const clock = { advance: (_ms: number): void => {} };
  const { err } = await importInto(
    [storeAll, slow, slow],
    drafts(...Array.from({ length: 600 }, (_, i) => String(i))),
    {
      onStart: (cli) => (clock.advance = (ms) => cli.advance(ms)),
    },
  );
  expect(err).toMatch(
    /^importing: \d+\.\d KiB, 512 lines: 512 stored, 0 stored before, 0 failed\nimporting: \d+\.\d KiB, 600 lines: 600 stored, 0 stored before, 0 failed\n$/,
  );
});

test('an interruption stops the import and sets the exit code', async () => {
  let interrupt = (): void => {};
  const interrupted: Answer = () => interrupt();
  const { code, err, batches } = await importInto(
    [storeAll, storeAll, interrupted],
    drafts(...Array.from({ length: 1_100 }, (_, i) => String(i))),
    {
      onStart: (cli) => (interrupt = () => cli.interrupt()),
    },
  );
  expect(code).toBe(130);
  expect(batches).toHaveLength(3);
  expect(err).toBe(
    'stopped after 1024 lines: 512 stored, 0 stored before, 0 failed, 512 possibly stored; run the command again to continue\ninterrupted\n',
  );
});

test.each([
  ['a model', 0, 100, [16, 50, 34]],
  ['a model that misses the timeout', 0, 2_000, [16, 3, 3]],
  ['a slow link', 6_000, 0, [16, 16, 16]],
])('requests have the size that is answered in time behind %s', async (_name, linkMs, lineMs, sizes) => {
  let advance: (ms: number) => void;
  const slow: Answer = (lines, response) => {
    const tookMs = linkMs + lineMs * lines.length;
    advance(Math.min(tookMs, 30_000));
    (tookMs > 30_000 ? lostResponse : storeAll)(lines, response);
  };
  const { out, batches } = await importInto(
    Array.from({ length: 40 }, () => slow),
    drafts(...Array.from({ length: 100 }, (_, i) => String(i))),
    { onStart: (cli) => (advance = cli.advance) },
  );
  expect(batches.slice(0, 3).map(({ length }) => length)).toEqual(sizes);
  expect(out).toBe('100 lines: 100 stored, 0 stored before, 0 failed\n');
});

test('what an attempt without a response has stored counts as stored, and what is older does not', async () => {
  const known = (line: number, at: Date) => `${JSON.stringify({ line, outcome: 'already_stored', stored_at: at })}\n`;
  const again: Answer = (_lines, response) => response.end(known(1, new Date()) + known(2, new Date(0)));
  const { out } = await importInto([lostResponse, again], drafts('a', 'b'));
  expect(out).toBe('2 lines: 1 stored, 1 stored before, 0 failed\n');
});
