/** What the hooks have shown in a conversation. Its file has a hash of each text, and nothing that was said. */
import { createHash } from 'node:crypto';
import { appendFile, mkdir, readdir, readFile, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Project } from '../origins.js';
import { textKey, type Copy } from '../repeats/index.js';
import type { Terminal } from '@engram/terminal';
import { cacheDirectory } from '@engram/terminal/home-paths';

/** Claude Code keeps a conversation this long. */
const keptMs = 30 * 86_400_000;

const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 16);
const keyOf = (content: string): string => hashOf(textKey(content));

/** A file that cannot be read or written costs only a repetition. */
export class ShownNotes {
  /** Undefined if the client does not name its conversations. */
  readonly #file: string | undefined;

  constructor(env: Terminal['env'], conversation: string | undefined, project: Project | undefined) {
    const name = hashOf(JSON.stringify([conversation, project?.name]));
    this.#file = conversation === undefined ? undefined : join(cacheDirectory(env), 'conversations', name);
  }

  /** Tells whether a text was shown. */
  async read(): Promise<(content: string) => boolean> {
    const shown = this.#file === undefined ? '' : await readFile(this.#file, 'utf8').catch(() => '');
    return (content) => shown.includes(keyOf(content));
  }

  async add(notes: readonly Copy[]): Promise<void> {
    if (this.#file !== undefined && notes.length > 0) await append(this.#file, notes).catch(() => undefined);
  }

  /** The conversation begins, or has lost its history to a compaction. */
  async clear(): Promise<void> {
    if (this.#file !== undefined) await rm(this.#file, { force: true }).catch(() => undefined);
  }
}

async function append(file: string, notes: readonly Copy[]): Promise<void> {
  const directory = dirname(file);
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const isNew = (await stat(file).catch(() => undefined)) === undefined;
  await appendFile(file, notes.map((note) => `${keyOf(note.content)}\n`).join(''));
  const removeIfOld = async (other: string) => Date.now() - (await stat(other)).mtimeMs > keptMs && rm(other);
  if (isNew) await Promise.allSettled((await readdir(directory)).map((name) => removeIfOld(join(directory, name))));
}
