/** A small disk that a test can fill without harm to the real one. */
import { execFileSync, spawnSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** A disk in memory. {@link remove} deletes it. */
export class SmallDisk {
  readonly directory: string;
  readonly #filler: string;
  #refilling: NodeJS.Timeout | undefined;

  /** @throws Error if this process may not mount; check {@link missingSmallDisk} first */
  constructor(mebibytes: number) {
    this.directory = mkdtempSync(join(tmpdir(), 'engram-small-disk-'));
    this.#filler = join(this.directory, 'filler');
    try {
      execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${mebibytes}m`, 'tmpfs', this.directory], { stdio: 'pipe' });
    } catch (error) {
      rmSync(this.directory, { recursive: true, force: true });
      throw error;
    }
  }

  /** Uses all remaining space. */
  fill(): void {
    spawnSync('dd', ['if=/dev/zero', `of=${this.#filler}`, 'bs=64k'], { stdio: 'ignore' });
  }

  /** The same, and until {@link empty} also what a node releases of its reserve. */
  keepFull(): void {
    this.fill();
    this.#refilling ??= setInterval(() => {
      try {
        for (;;) appendFileSync(this.#filler, Buffer.alloc(65_536));
      } catch {
        // It is full again.
      }
    }, 10).unref();
  }

  /** Releases the space that {@link fill} used. */
  empty(): void {
    clearInterval(this.#refilling);
    this.#refilling = undefined;
    rmSync(this.#filler, { force: true });
  }

  /** No process may use the disk any more. */
  remove(): void {
    clearInterval(this.#refilling);
    execFileSync('umount', [this.directory]);
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Why no small disk is available; undefined if one is. Even root may not be allowed to mount, so this tries it. */
export const missingSmallDisk = whyNot();

function whyNot(): string | undefined {
  try {
    new SmallDisk(1).remove();
    return undefined;
  } catch (error) {
    return `a small tmpfs cannot be mounted, which needs root: ${(error as Error).message.trim().split('\n')[1] ?? 'no reason given'}`;
  }
}
