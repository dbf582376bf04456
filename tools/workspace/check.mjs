/** Shared by the checks in this folder: prints one line for each expectation, and the evidence if it is not met. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';

/** Prints `ok` or `FAIL`, and the evidence of a failure. After a failure, this process exits with 1. */
export function expect(what, holds, evidence) {
  console.log(`${holds ? 'ok  ' : 'FAIL'}  ${what}`);
  if (holds) return;
  process.exitCode = 1;
  console.log(typeof evidence === 'string' ? evidence : JSON.stringify(evidence, null, 2));
}

/** @returns {Promise<{ status: number | string, stdout: string, stderr: string }>} never rejects */
export function run(command, args, options = {}) {
  return new Promise((settle) => {
    execFile(command, args, { encoding: 'utf8', maxBuffer: 64 * 1024 * 1024, ...options }, (error, stdout, stderr) => {
      settle({ status: error ? (error.signal ?? error.code ?? error.message) : 0, stdout, stderr });
    });
  });
}

/**
 * A registry for the scope `@engram` that has nothing. `close()` fails the check if it was asked.
 *
 * @returns {Promise<{ url: string, npmrc: string, asked: string[], close(): void }>}
 */
export async function forbidRegistry() {
  const asked = [];
  const server = createServer((request, response) => {
    asked.push(request.url);
    response.writeHead(404).end('{"error":"not found"}');
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const url = `http://127.0.0.1:${server.address().port}/`;
  return {
    url,
    npmrc: `@engram:registry=${url}\n`,
    asked,
    close() {
      server.close();
      server.closeAllConnections();
      expect('no registry was asked for an @engram name', asked.length === 0, asked);
    },
  };
}
