/** Real pipes, files and terminals. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, mkdtempSync, openSync, readFileSync, readSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { buildSync } from 'esbuild';
import { describe, expect, onTestFinished, test } from 'vitest';
import { LogOutput, waitingBytesMax } from './log-output.js';

function scratch(name) {
  const directory = mkdtempSync(join(tmpdir(), 'engram-output-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return join(directory, name);
}

function opened(path, flags) {
  const fd = openSync(path, flags);
  onTestFinished(() => closeSync(fd));
  return fd;
}

/** A named pipe, whose reader reads only when the test does. */
function pipe() {
  const path = scratch('pipe');
  execFileSync('mkfifo', [path]);
  const openReader = () => openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  let reader = openReader();
  onTestFinished(() => closeSync(reader));
  const fd = opened(path, constants.O_WRONLY | constants.O_NONBLOCK);
  const buffer = Buffer.alloc(65_536);
  let received = '';
  return {
    path,
    fd,
    fill: () =>
      expect(() => {
        for (;;) writeSync(fd, '\n');
      }).toThrow('EAGAIN'),
    /** All that has arrived so far. */
    read() {
      try {
        for (;;) received += buffer.toString('utf8', 0, readSync(reader, buffer));
      } catch {
        return received;
      }
    },
    withoutReader(work) {
      closeSync(reader);
      work();
      reader = openReader();
    },
  };
}

/** The command line of a script that has the exports of this directory. */
function script(code) {
  const contents = `import { processLogOutput } from './log-output.js'; import { ResultOutput } from './result-output.js';
    import { emitWarning, printOrDrop } from './warnings.js'; ${code}`;
  const outfile = scratch('script.mjs');
  buildSync({
    stdin: { contents, resolveDir: import.meta.dirname },
    outfile,
    bundle: true,
    platform: 'node',
    format: 'esm',
  });
  return [process.execPath, outfile];
}

function started([program, ...args], stdio) {
  const child = spawn(program, args, { stdio });
  onTestFinished(() => void child.kill('SIGKILL'));
  return { child, code: once(child, 'exit').then(([code]) => code) };
}

/** A file takes 512 bytes, as if its disk were full then. */
const withSmallFiles = (command) => ['prlimit', '--fsize=512:unlimited', ...command];

describe.skipIf(process.platform !== 'linux')(
  'output',
  { meta: { skipReason: 'it needs /dev/full and util-linux' } },
  () => {
    test('a stalled reader gets whole lines in order, with the newest, and the rest is counted', async () => {
      const stalled = pipe();
      const output = new LogOutput(stalled);
      output.onResumed = (dropped) => output.write(`dropped ${dropped}\n`);
      // A pipe takes a part of a line of this length.
      const lineOf = (number) => `${number} `.padEnd(9_999, 'x');
      for (let number = 0; number < 300; number++) output.write(`${lineOf(number)}\n`);
      await expect.poll(stalled.read, { timeout: 30_000 }).toMatch(/dropped \d+\n$/);
      const lines = stalled.read().split('\n').slice(0, -2);
      const numbers = lines.map((line) => Number.parseInt(line, 10));
      expect(lines).toEqual(numbers.toSorted((one, other) => one - other).map(lineOf));
      expect([numbers.at(-1), lines.length + output.dropped]).toEqual([299, 300]);
      expect(stalled.read()).toContain(`dropped ${output.dropped}\n`);
      expect(stalled.read().length).toBeLessThan(waitingBytesMax + 100_000);
    });

    test('a reader that is only late loses nothing', async () => {
      const late = pipe();
      late.fill();
      const output = new LogOutput(late);
      output.write('one\n');
      output.write('two\n');
      await expect.poll(late.read).toMatch(/one\ntwo\n$/);
      expect(output.dropped).toBe(0);
    });

    test('the log resumes when a pipe has a reader again', () => {
      const shared = pipe();
      const output = new LogOutput(shared);
      output.onResumed = (dropped) => output.write(`dropped ${dropped}\n`);
      shared.withoutReader(() => ['one\n', 'two\n'].forEach((line) => output.write(line)));
      output.write('three\n');
      expect(shared.read()).toBe('three\ndropped 2\n');
    });

    test('a line that a full file has cut is completed when there is room', async () => {
      const file = scratch('log');
      const command = script(`import { execFileSync } from 'node:child_process';
      const output = processLogOutput();
      for (const letter of 'abc') output.write(letter.repeat(400) + '\\n');
      execFileSync('prlimit', ['--pid', String(process.pid), '--fsize=unlimited']);
      output.write('dropped ' + output.dropped + '\\n');`);
      expect(await started(withSmallFiles(command), ['ignore', 'ignore', opened(file, 'a')]).code).toBe(0);
      expect(readFileSync(file, 'utf8')).toBe(`${'a'.repeat(400)}\n${'b'.repeat(400)}\ndropped 1\n`);
    });

    const crashes = `for (let line = 0; line < 20_000; line++) processLogOutput().write('x'.repeat(99) + '\\n');
    processLogOutput().write('fatal\\n');
    process.getBuiltinModule('node:fs').writeSync(3, 'exits');
    process.exit(7);`;

    test('the exit writes the last line behind a full buffer', async () => {
      const { child, code } = started(script(crashes), ['ignore', 'ignore', 'pipe', 'pipe']);
      await once(child.stdio[3], 'data');
      expect([(await text(child.stderr)).slice(-7), await code]).toEqual(['\nfatal\n', 7]);
    });

    test('the exit gives up on a reader that never reads, even if another process has made the pipe block', async () => {
      const blocks = `processLogOutput(); process.getBuiltinModule('node:child_process').spawnSync('true', { stdio: 'inherit' });`;
      expect(await started(script(blocks + crashes), ['ignore', 'ignore', opened(pipe().path, 'w'), 'pipe']).code).toBe(
        7,
      );
    });

    test('a terminal that is paused stops nothing', async () => {
      const done = scratch('done');
      const command = script(`await new Promise((typed) => process.stdin.once('data', typed));
      for (let line = 0; line < 20_000; line++) processLogOutput().write('x'.repeat(99) + '\\n');
      process.getBuiltinModule('node:fs').writeFileSync(${JSON.stringify(done)}, String(processLogOutput().dropped));
      process.exit(7);`);
      const { child, code } = started(['script', '-qec', command.join(' '), '/dev/null'], ['pipe', 'ignore', 'ignore']);
      const controlS = '\u0013';
      child.stdin.write(`${controlS}\n`);
      expect(await code).toBe(7);
      expect(Number(readFileSync(done, 'utf8'))).toBe(20_000 - Math.floor(waitingBytesMax / 100));
    });

    test.each([`emitWarning('x')`, `printOrDrop(() => console.warn('x'))`])(
      '%s does not end a program whose disk is full',
      async (warns) => {
        const command = script(`for (let each = 0; each < 3; each++) { ${warns}; await new Promise(setImmediate); }`);
        expect(await started(command, ['ignore', 'ignore', opened('/dev/full', 'w')]).code).toBe(0);
      },
    );

    test('a library keeps a bounded text for a stalled reader', async () => {
      const command = script(`for (let line = 0; line < 3_000; line++) printOrDrop(() => console.warn('x'.repeat(999)));
      process.exit(Math.round(process.stderr.writableLength / ${waitingBytesMax}) + 10);`);
      expect(await started(command, ['ignore', 'ignore', pipe().fd]).code).toBe(11);
    });

    test.each([
      [500, 0],
      [600, 5],
    ])('a result of %i bytes for a file with room for 512 gives %i', async (bytes, expected) => {
      const command = script(`const output = new ResultOutput(process.stdout);
      output.write('x'.repeat(${bytes}));
      await output.flushed();
      process.exitCode = output.failure ? 5 : 0;`);
      expect(await started(withSmallFiles(command), ['ignore', opened(scratch('out'), 'w'), 'ignore']).code).toBe(
        expected,
      );
    });

    test('a wait for a reader ends when it goes, which is no failure', async () => {
      const command = script(`const output = new ResultOutput(process.stdout);
      while (!output.lost.aborted) if (!output.write('x'.repeat(100_000))) await new Promise((go) => output.once('drain', go));
      await output.flushed();
      process.exitCode = output.failure ? 5 : 6;`);
      const { child, code } = started(command, ['ignore', 'pipe', 'ignore']);
      await once(child.stdout, 'data');
      child.stdout.destroy();
      expect(await code).toBe(6);
    });
  },
);
