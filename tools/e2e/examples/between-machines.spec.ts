/**
 * The section "Between machines" of each README that has one: a program, one command for each machine, and lines that they print.
 * The machines become addresses of loopback. Needs the build.
 */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../harness/free-ports.js';
import { Terminal } from '../harness/terminal.js';
import { root } from '../releases/releases.js';
import { blocksOf } from '../runbooks/page.js';
import { examplesIn, readmeOf } from './readme.js';
import { packagesIn } from '../../workspace/checkout.mjs';

const heading = 'Between machines';
const shownPorts = ['7946', '7947', '7950', '8080'];
const libraries = packagesIn(join(root, 'packages')).filter(
  (name) =>
    readdirSync(join(root, 'packages', name)).includes('README.md') &&
    readmeOf(`packages/${name}`, heading) !== undefined,
);

test.for(libraries)('the machines in the README of %s print what it shows', async (name, { skip }) => {
  skip(process.platform === 'darwin', 'macOS has only one address of loopback');
  const ports = await freePorts(shownPorts.length);
  const section = readmeOf(`packages/${name}`, heading)
    .replaceAll('10.0.0.', '127.0.0.')
    .replaceAll(/\b\d{4}\b/g, (port) => String(ports[shownPorts.indexOf(port)] ?? port))
    .replace('multicastSource({', `$& group: '239.255.42.99:${ports[1]}', interface: '127.0.0.1', ttl: 0,`);
  const commands = blocksOf(section).find(({ language }) => language === 'sh')!;
  const directory = mkdtempSync(join(tmpdir(), 'engram-machines-'));
  const terminals: Terminal[] = [];
  onTestFinished(async () => {
    await Promise.all(terminals.map((terminal) => terminal.kill()));
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'), 'junction');
  const env = { SystemRoot: process.env['SystemRoot'], CLUSTER_KEY: randomBytes(32).toString('base64') };

  for (const line of commands.text.split('\n')) {
    const [, file, ...args] = line.replace(/ +#.*/, '').split(/ +/);
    writeFileSync(join(directory, file!), examplesIn(section)[0]!.code);
    const terminal = new Terminal(process.execPath, [file!, ...args], { cwd: directory, env });
    terminals.push(terminal);
    await terminal.prints('\n');
  }

  await expect
    .poll(() => terminals.flatMap(({ lines }) => lines))
    .toEqual(expect.arrayContaining(commands.output!.text.split('\n')));
});
