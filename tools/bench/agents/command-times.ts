/** Times whole commands, from their start to their exit, against the running node of a user's agents. */
import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Random } from '@engram/kernel';
import { engramCommand, nodeOfAgents } from '../../e2e/harness/server-process.js';
import { table } from '../locomo/report.js';
import { median } from '../ratio.js';

const notesPerFile = 5;
const filesPerDirectory = 100;
/** An import reads a younger file again, and a node indexes between requests. */
const settleMs = 3_000;

export async function commandTimes(files: number): Promise<string> {
  const home = mkdtempSync(join(tmpdir(), 'engram-agents-'));
  const [notes, data] = [join(home, 'notes'), join(home, 'data')];
  const timed = (argv: readonly string[], expected: string, input = ''): number => {
    const startMs = performance.now();
    const env = { HOME: home, USERPROFILE: home };
    const { status, stdout, stderr } = spawnSync(process.execPath, argv, { cwd: notes, env, input, encoding: 'utf8' });
    if (status !== 0 || !stdout.includes(expected))
      throw new Error(`${argv.join(' ')} did not print "${expected}":\n${stdout}${stderr}`);
    return performance.now() - startMs;
  };
  const engram = (argv: readonly string[], expected: string, input?: string): number =>
    timed([...engramCommand('build'), ...argv, '--data-dir', data], expected, input);

  const sentences = writeNotes(notes, files);
  writeFileSync(join(home, 'first.md'), 'This note starts the node.');
  engram(['import', join(home, 'first.md')], '1 stored');
  try {
    await pause(settleMs);
    const importMs = engram(['import', '.'], `${sentences.length} stored`);
    await pause(settleMs);
    const sync = (): number => {
      appendFileSync(join(notes, '0', '0.md'), ' edited');
      return engram(['import', '.', '--sync'], ' 1 removed');
    };
    const syncs = Array.from({ length: 5 }, sync);
    const afterForget = Array.from({ length: 3 }, (_, round) => {
      engram(['store', 'A passing thought', '--id', `thought-${round}`], 'stored');
      engram(['forget', `thought-${round}`], 'forgot');
      return sync();
    });
    const rounds = sentences.slice(-21).map((sentence) => ({
      emptyMs: timed(['--eval', '0'], ''),
      hookMs: engram(['remind', '--on', 'prompt'], sentence, JSON.stringify({ prompt: `What about ${sentence}?` })),
    }));
    // The first run fills the cache of compiled code.
    const hooks = rounds.slice(1).map(({ hookMs }) => hookMs);
    const row = (name: string, times: readonly number[], baseMs: number): string[] => [
      name,
      ...[median(times), Math.max(...times)].map((ms) => ms.toFixed(0)),
      (median(times) / baseMs).toFixed(3),
    ];
    return table(
      [`${files} files, ${sentences.length} notes`, 'median ms', 'slowest', 'ratio'],
      [
        row('first import', [importMs], importMs),
        row('sync after one edit, to the import', syncs, importMs),
        row('the same after a forget', afterForget, importMs),
        row('hook for a prompt, to an empty Node.js', hooks, median(rounds.map(({ emptyMs }) => emptyMs))),
      ],
    ).join('\n');
  } finally {
    process.kill(nodeOfAgents(data), 'SIGKILL');
    rmSync(home, { recursive: true, force: true, maxRetries: 10 });
  }
}

/** Makes a repository, and returns the texts of its notes. Few of their words are common, and many rare. */
function writeNotes(root: string, files: number): string[] {
  const random = Random.fromSeed(1);
  const letters = (): string => String.fromCharCode(...Array.from({ length: 6 }, () => 97 + random.below(26)));
  const words = Array.from({ length: 12_000 }, letters);
  const word = (): string => words[Math.floor(words.length ** (random.below(1e6) / 1e6))]!;
  mkdirSync(join(root, '.git'), { recursive: true });
  return Array.from({ length: files }, (_, file) => {
    const directory = join(root, String(Math.floor(file / filesPerDirectory)));
    const sentences = Array.from({ length: notesPerFile }, () => Array.from({ length: 16 }, word).join(' '));
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, `${file}.md`), [`# ${word()}`, ...sentences].join('\n\n'));
    return sentences;
  }).flat();
}
