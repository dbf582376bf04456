import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect } from 'node:net';
import { homedir, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { refusePorts } from './refuse-ports.js';

/** The environment of a process after it has called `useScratchHome()` with these variables. */
function environmentAfter(variables) {
  const home = mkdtempSync(join(tmpdir(), 'engram-user-'));
  onTestFinished(() => rmSync(home, { recursive: true }));
  const program = `import { useScratchHome } from '${new URL('scratch-home.mjs', import.meta.url)}';
    useScratchHome();
    console.log(JSON.stringify(process.env));`;
  const env = { HOME: home, USERPROFILE: home, ...variables };
  return JSON.parse(execFileSync(process.execPath, ['--input-type=module', '--eval', program], { env }));
}

test('a test runs in a scratch directory, and not in the checkout', () => {
  expect(process.cwd()).toContain(process.env['TEST_SCRATCH']);
});

test('a test has a scratch home', () => {
  expect(homedir()).toBe(join(process.env['TEST_SCRATCH'], 'home'));
});

test('a test sees none of the variables with which the user configures Engram, agents and git', () => {
  const names = ['ENGRAM_URL', 'ENGRAM_CONFIG', 'XDG_DATA_HOME', 'CLAUDE_CONFIG_DIR', 'CODEX_HOME', 'GIT_DIR'];
  const after = environmentAfter(Object.fromEntries(names.map((name) => [name, 'of the user'])));
  expect(Object.values(after)).not.toContain('of the user');
});

test('the scratch home is deleted when the run ends', () => {
  expect(existsSync(environmentAfter({}).HOME)).toBe(false);
});

test('a server on a refused port gets no connection', async () => {
  const server = createServer((_request, response) => response.end()).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address();
  onTestFinished(refusePorts([port]));

  await expect(once(connect(port, '127.0.0.1'), 'connect')).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  await expect(fetch(`http://127.0.0.1:${port}`)).rejects.toMatchObject({ cause: { code: 'ECONNREFUSED' } });
});

test('a socket on a refused port gets no datagram', async () => {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  onTestFinished(() => void socket.close());
  await once(socket, 'listening');
  const { port } = socket.address();

  const allow = refusePorts([port]);
  socket.send('refused', port, '127.0.0.1');
  allow();
  socket.send('allowed', port, '127.0.0.1');

  const [first] = await once(socket, 'message');
  expect(String(first)).toBe('allowed');
});
