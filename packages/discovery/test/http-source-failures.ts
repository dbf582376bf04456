import { EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import type { DiscoverySource } from '../src/source.js';
import { closedPort, forever, ScriptedServer, sendHalf, sendWithoutEnd, type Script } from './scripted-server.js';

export interface HttpSourceFailures {
  /** Creates the source with a server on this loopback port and this timeout. */
  readonly sourceAt: (port: number, timeoutMs: number) => DiscoverySource | Promise<DiscoverySource>;
  /** A text that the source sends and that must never appear in a message. */
  readonly secret: string;
  /** The status and the body with which the API refuses a request. */
  readonly refusal: { readonly status: number; readonly text: string; readonly hint: RegExp };
}

/**
 * Tests that are common to all sources with an HTTP API: every failure of the API must lead to a `discovery_failed`
 * error that explains it.
 */
export function testHttpSourceFailures({ sourceAt, secret, refusal }: HttpSourceFailures): void {
  const failureOf = async (script: Script, timeoutMs = 5_000): Promise<EngramError> => {
    await using server = await ScriptedServer.start(script);
    return await failureAt(server.port, timeoutMs);
  };
  const failureAt = async (port: number, timeoutMs: number): Promise<EngramError> => {
    const source = await sourceAt(port, timeoutMs);
    const error: unknown = await source.lookUp(forever).then(
      (answer) => expect.unreachable(`answered ${JSON.stringify(answer)}`),
      (reason: unknown) => reason,
    );
    expect(error).toBeInstanceOf(EngramError);
    const failure = error as EngramError;
    expect(failure.code).toBe('discovery_failed');
    expect(failure.message).toMatch(new RegExp(`^${source.name}: `));
    expect(failure.message).toContain(String(port));
    expect(JSON.stringify(failure) + String(failure.stack) + JSON.stringify(failure.cause ?? '')).not.toContain(secret);
    return failure;
  };

  test('reports a server error with its status', async () => {
    const failure = await failureOf((_, response) => void response.writeHead(500).end('No cluster leader'));
    expect(failure.message).toMatch(/status 500.*No cluster leader/);
  });

  test('gives up a server that hangs', async () => {
    const failure = await failureOf(() => undefined, 100);
    expect(failure.message).toMatch(/received no data for 100 ms/);
  });

  test('rejects an incomplete answer', async () => {
    const failure = await failureOf((_, response) =>
      sendHalf(response, JSON.stringify(Array(100).fill({ Service: 'engram' }))),
    );
    expect(failure.message).toContain('in the middle of the response');
  });

  test('reports wrong credentials with a hint', async () => {
    const failure = await failureOf(
      (_, response) =>
        void response.writeHead(refusal.status, { 'content-type': 'application/json' }).end(refusal.text),
    );
    expect(failure.message).toContain(`status ${refusal.status}`);
    expect(failure.hint).toMatch(refusal.hint);
  });

  test('reports an answer that is not JSON with its beginning', async () => {
    const failure = await failureOf((_, response) => void response.end('<html>Welcome to nginx!</html>'));
    expect(failure.message).toContain('not JSON: "<html>Welcome');
  });

  test('reports an empty answer', async () => {
    expect((await failureOf((_, response) => void response.end())).message).toContain('answered with nothing');
  });

  test('reports JSON with an unexpected structure', async () => {
    for (const shape of ['null', '{"items": 7}', '"engram"', '42']) {
      const failure = await failureOf((_, response) => void response.end(shape));
      expect(failure.message).toContain('returned JSON that is not');
    }
  });

  test('aborts an endless answer', async () => {
    expect((await failureOf((_, response) => sendWithoutEnd(response))).message).toContain('more than 8388608 bytes');
  });

  test('removes the secret from the messages of the server', async () => {
    const failure = await failureOf(
      (asked, response) =>
        void response.writeHead(400).end(`bad: ${JSON.stringify(asked.headers)}${asked.body} ${secret}`.slice(-40)),
    );
    expect(failure.message).toContain('***');
  });

  test('reports a refused connection', async () => {
    expect((await failureAt(await closedPort(), 5_000)).message).toContain('the connection was refused');
  });

  test('ends an aborted look-up at once and reports the abort', async () => {
    await using server = await ScriptedServer.start(() => aborter.abort());
    const aborter = new AbortController();
    const source = await sourceAt(server.port, 60_000);
    await expect(source.lookUp({ signal: aborter.signal })).rejects.toThrow('was aborted before the response arrived');
  });
}
