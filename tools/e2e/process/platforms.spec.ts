/** The built server under the rules of macOS and Windows, imitated on Linux. Elsewhere, under those of the machine. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { engramCommand } from '../harness/server-process.js';
import { imitating } from '../platforms/imitations/environment.js';
import { smokeTest } from '../platforms/smoke.js';

let scratch: string;
beforeEach(() => void (scratch = realpathSync(mkdtempSync(join(tmpdir(), 'engram-platforms-')))));
afterEach(() => rmSync(scratch, { recursive: true, force: true, maxRetries: 10 }));

/** Calls that Linux allows, and the code with which each system refuses them. */
const probes = {
  macos: {
    'fs.readFileSync("/proc/self/limits")': 'ENOENT',
    'fs.writeFileSync("a", ""), fs.writeFileSync("A", "", { flag: "wx" })': 'EEXIST',
    '[1, 2].map(() => fs.openSync("lock", 0x20 | fs.constants.O_CREAT | fs.constants.O_NONBLOCK))': 'EAGAIN',
    'dgram.createSocket("udp4").unref().send(Buffer.alloc(10000), 9)': 'EMSGSIZE',
  },
  windows: {
    'fs.fsyncSync(fs.openSync(".", "r"))': 'EPERM',
    'fs.ftruncateSync(fs.openSync("log", "a"))': 'EPERM',
    'fs.writeFileSync("next", ""), fs.renameSync("next", "log")': 'EPERM',
    'fs.unlinkSync("log"), fs.writeFileSync("log", "")': 'EPERM',
    'fs.writeFileSync("12:00", "")': 'ENOENT',
    'fs.openSync("lock", 0x10000002 | fs.constants.O_CREAT), fs.readFileSync("lock")': 'EBUSY',
    'fs.openSync("data.mdb", "w"), fs.rmSync("data.mdb")': 'EBUSY',
    'process.kill(process.pid, "SIGCONT")': 'ENOSYS',
    'child_process.execFileSync("npm", ["--version"])': 'ENOENT',
  },
};

describe.for(['macos', 'windows'] as const)('under the rules of %s', (system) => {
  beforeEach(({ skip }) => skip(process.platform !== 'linux', 'the imitations need Linux'));

  test('calls that the system refuses are refused', async () => {
    const tries = Object.keys(probes[system]).map((call) => `try { ${call} } catch ({ code }) { console.log(code) }`);
    const env = { ...process.env, ...(await imitating(system, scratch)) };
    const codes = execFileSync(process.execPath, ['-e', tries.join('\n')], { cwd: scratch, env, encoding: 'utf8' });
    expect(codes.trim().split('\n')).toEqual(Object.values(probes[system]));
  });

  test('a node stores, survives kill -9, keeps a second one out, is backed up and restored, and serves agents', async () => {
    const environment = await imitating(system, scratch);
    await expect(smokeTest({ program: engramCommand('build'), scratch, environment })).resolves.toBeUndefined();
  });
});

if (process.platform !== 'linux')
  test('the smoke test passes on this system', async () => {
    await expect(smokeTest({ program: engramCommand('build'), scratch })).resolves.toBeUndefined();
  });
