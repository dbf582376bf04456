/** Members of @engram/swim in processes of their own, on the build. */
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../harness/free-ports.js';
import { Terminal } from '../harness/terminal.js';
import { root } from '../releases/releases.js';

const program = `
  import { createSwim } from '@engram/swim';
  const [name, listen, ...peers] = process.argv.slice(1);
  const node = await createSwim({ cluster: 'orders', name, listen, peers });
  const stop = new AbortController();
  process.once('SIGINT', () => stop.abort());
  const changes = node.changes({ signal: stop.signal });
  await node.join();
  console.log('listening');
  for await (const change of changes) console.log(change.type, change.member.name);
  await node.leave();
  await node.close();`;

function start(name, listen, peers) {
  const args = ['--input-type=module', '--eval', program, name, listen, ...peers];
  const terminal = new Terminal(process.execPath, args, { cwd: root });
  onTestFinished(() => terminal.kill());
  return terminal;
}

test('two processes with one list of peers see each other join, leave, return and die', async ({ skip }) => {
  skip(process.platform === 'win32', 'on Windows a process cannot send a signal that another can handle');
  const peers = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const first = start('a', peers[0], peers);
  await first.prints('listening\n');

  const leaving = start('b', peers[1], peers);
  await Promise.all([first.prints('joined b\n'), leaving.prints('joined a\n')]);
  expect(await leaving.kill('SIGINT')).toBe(0);
  await first.prints('left b\n');

  const dying = start('b', peers[1], peers);
  await first.prints('left b\njoined b\n');
  await dying.kill();
  await first.prints('dead b\n');

  expect(first.output).toBe('listening\njoined b\nleft b\njoined b\nsuspect b\ndead b\n');
});
