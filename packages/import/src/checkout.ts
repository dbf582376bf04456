/** What Git knows about the files of a tree. Names are those of `notes-tree.ts`. */
import { execFile } from 'node:child_process';
import { dirname } from 'node:path';
import type { Terminal } from '@engram/terminal';
import { digest } from '@engram/common/digest';

const waitMsMax = 20_000;
const outputBytesMax = 256 * 1_048_576;
/** For more files, one pass through the history is cheaper than one for each. */
const askedSinglyMax = 8;
const notes = [':(icase)*.md', ':(icase)*.markdown', ':(icase)*.mdc', ':(icase)*.mdx'];
/** Git sets these for its hooks, and they would lead to that repository from any other. */
const ofOneRepository = /^GIT_(DIR|WORK_TREE|INDEX_FILE|COMMON_DIR|PREFIX|OBJECT_DIRECTORY)$/;

/** Undefined if Git fails. */
type Git = (...args: string[]) => Promise<string | undefined>;

/** By file, the times of its commits, the latest first. */
type Commits = ReadonlyMap<string, readonly number[]>;

export class Checkout {
  /** Tells this worktree or clone from the others of its project. */
  readonly id: string;
  /** The notes that a sparse checkout leaves out. */
  readonly absent: readonly string[];
  readonly #git: Git;
  #edited: Promise<ReadonlySet<string>> | undefined;
  #behind: Promise<ReadonlySet<string>> | undefined;
  #committed: Commits | undefined;
  #asked = 0;

  private constructor(id: string, absent: readonly string[], git: Git) {
    this.id = id;
    this.absent = absent;
    this.#git = git;
  }

  /** Undefined if Git is not installed, or refuses the repository. */
  static async open(root: string, directory: string, given: Terminal['env']): Promise<Checkout | undefined> {
    const own = Object.entries({ PATH: process.env['PATH'], ...given }).filter(([key]) => !ofOneRepository.test(key));
    // A partial clone would fetch what it lacks.
    const env = { ...Object.fromEntries(own), GIT_CEILING_DIRECTORIES: dirname(root), GIT_NO_LAZY_FETCH: '1' };
    const options = { cwd: directory, env, timeout: waitMsMax, maxBuffer: outputBytesMax, windowsHide: true };
    const settings = ['--no-optional-locks', '-c', 'core.fsmonitor=false', '-c', 'log.showSignature=false'];
    const git: Git = (...args) =>
      new Promise((resolve) =>
        execFile('git', [...settings, ...args], options, (error, out) => resolve(error ? undefined : out.normalize())),
      );
    const tracked = await git('ls-files', '-z', '-t', '--', ...notes);
    if (tracked === undefined) return undefined;
    const absent = namesIn(tracked).flatMap((line) => (line.startsWith('S ') ? line.slice(2) : []));
    return new Checkout(digest(root, 8), absent, git);
  }

  /** The files and directories that Git ignores. Undefined if that is the whole tree, which the user has asked for. */
  async ignored(): Promise<ReadonlySet<string> | undefined> {
    const [whole, listed] = await Promise.all([
      this.#git('check-ignore', '.'),
      this.#git('ls-files', '-z', '--others', '--ignored', '--exclude-standard', '--directory'),
    ]);
    if (whole !== undefined || listed === undefined) return undefined;
    return new Set(namesIn(listed).map((name) => name.replace(/\/$/, '')));
  }

  /** Whether the file has changes that are not committed. */
  async isEdited(name: string): Promise<boolean> {
    return (await (this.#edited ??= this.#differences('HEAD'))).has(name);
  }

  /** Whether the main worktree has commits to the file that this one lacks, while this one has not changed it. */
  async isBehind(name: string): Promise<boolean> {
    this.#behind ??= Promise.all([
      this.#differences('HEAD...main-worktree/HEAD'),
      this.#differences('main-worktree/HEAD...HEAD'),
    ]).then(([theirs, ours]) => new Set([...theirs].filter((each) => !ours.has(each))));
    return (await this.#behind).has(name) && !(await this.isEdited(name));
  }

  /** When the last commit to the file was written, also one that deleted it. */
  async committedMs(name: string): Promise<number | undefined> {
    if (++this.#asked <= askedSinglyMax) {
      const seconds = await this.#git('log', '-1', '--format=%at', '--', `:(literal)${name}`);
      return seconds ? 1_000 * Number(seconds) : undefined;
    }
    this.#committed ??= await this.#commits(notes);
    return this.#committed.get(name)?.[0];
  }

  /** The result may have further files. */
  async commitsTo(names: readonly string[]): Promise<Commits> {
    const files = names.length <= askedSinglyMax ? names.map((name) => `:(literal)${name}`) : notes;
    return this.#committed ?? this.#commits(files);
  }

  async #commits(files: readonly string[]): Promise<Commits> {
    const format = ['--format=%x01%at', '-z', '-c', '--name-only', '--no-renames', '--relative'];
    const times = new Map<string, number[]>();
    for (const commit of ((await this.#git('log', ...format, '--', ...files)) ?? '').split('\x01')) {
      const [seconds, ...names] = commit.split(/[\0\n]+/);
      const ms = 1_000 * Number(seconds);
      for (const name of names) if (!times.get(name)?.push(ms)) times.set(name, [ms]);
    }
    return times;
  }

  async #differences(range: string): Promise<Set<string>> {
    return new Set(
      namesIn(await this.#git('diff', '-z', '--name-only', '--no-renames', '--relative', range, '--', ...notes)),
    );
  }
}

const namesIn = (output = ''): string[] => output.split('\0').filter(Boolean);
