import { join } from 'node:path';
import {
  hasLog,
  refusedAsDecommissioned,
  refusedWhileLeaving,
  type ClusterDriver,
} from '@engram/cluster/internal/node';
import { EngramError, type Log } from '@engram/kernel';
import type { LogFileSystem } from '@engram/replication';

const names = { staying: 'member', leaving: 'decommissioned' } as const;
const retryMs = 1_000;
/** A failed disk is a reason to decommission its node, so it delays that only for so many attempts. */
const failuresMax = 20;
/** Only bounds one wait for a map. */
const mapWaitMs = 60_000;

export interface LeavingMarkParts {
  readonly driver: Pick<ClusterDriver, 'card' | 'hasQuorum' | 'map' | 'mapChanged'>;
  readonly directory: string;
  readonly files: LogFileSystem;
  readonly log: Pick<Log, 'warn'>;
}

/**
 * An empty file whose name says whether this node is decommissioned. A node starts without a map, so it would otherwise take provisional
 * writes again after its operator was told that it can be switched off. It is made in advance, because a full disk
 * allows only a rename.
 */
export class LeavingMark {
  readonly #parts: LeavingMarkParts;
  #mayBeSet: boolean;
  #isDurable = false;
  #failures = 0;
  #updating: Promise<void> | undefined;
  #isClosed = false;

  static async open(parts: LeavingMarkParts): Promise<LeavingMark> {
    const present = await parts.files.list(parts.directory);
    const isSet = present.includes(names.leaving);
    if (!isSet && !present.includes(names.staying)) await create(parts, names.staying).catch(() => undefined);
    return new LeavingMark(parts, isSet);
  }

  private constructor(parts: LeavingMarkParts, isSet: boolean) {
    this.#parts = parts;
    this.#mayBeSet = isSet;
    void this.#followMap();
  }

  get refusal(): EngramError | undefined {
    return this.#mayBeSet ? refusedAsDecommissioned(this.#parts.driver.card.id) : undefined;
  }

  /** Whether the node must stay in the roster until the mark is durable. */
  get isOwed(): boolean {
    return this.#isMissing && this.#failures < failuresMax;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#updating;
  }

  get #isLeaving(): boolean {
    const { driver } = this.#parts;
    return refusedWhileLeaving(driver.map(), driver.card) !== undefined;
  }

  get #isMissing(): boolean {
    return !this.#isDurable && this.#isLeaving;
  }

  get #isOutdated(): boolean {
    return this.#mayBeSet && !this.#isLeaving;
  }

  async #followMap(): Promise<void> {
    const { driver } = this.#parts;
    while (!this.#isClosed) {
      if (this.#isMissing) await (this.#updating = this.#set());
      // Without a quorum, the map may be from before the decommission.
      else if (this.#isOutdated && driver.map() && driver.hasQuorum()) await (this.#updating = this.#clear());
      if (!this.#isClosed) await driver.mapChanged(this.#isMissing || this.#isOutdated ? retryMs : mapWaitMs);
    }
  }

  async #set(): Promise<void> {
    this.#mayBeSet = true;
    try {
      await rename(this.#parts, names.staying, names.leaving);
      this.#isDurable = true;
    } catch (error) {
      if (++this.#failures === failuresMax)
        this.#parts.log.warn(
          { err: error },
          'the disk cannot record that this node is decommissioned; do not start it again',
        );
    }
  }

  async #clear(): Promise<void> {
    [this.#isDurable, this.#failures] = [false, 0];
    try {
      await rename(this.#parts, names.leaving, names.staying);
      this.#mayBeSet = false;
    } catch {
      // The log reports a failing disk.
    }
  }
}

/** The mark is made after the log of provisional writes, so it shows that one must exist. Opening the log would create it anew. */
export async function checkProvisionalLogExists(directory: string, files: LogFileSystem): Promise<void> {
  const present = await files.list(directory);
  const mark = Object.values(names).find((name) => present.includes(name));
  const log = join(directory, 'provisional');
  if (mark !== undefined && !(await hasLog(log, files)))
    throw new EngramError('store_damaged', `The log of provisional writes in ${log} is missing.`, {
      hint: `No other node has the writes that waited there, so put it back if you can. To start without them, delete what is left of it, and the file ${join(directory, mark)}.`,
    });
}

/** Creates the file if it has neither name. */
async function rename(parts: LeavingMarkParts, from: string, to: string): Promise<void> {
  const { files, directory } = parts;
  const present = await files.list(directory);
  if (present.includes(from)) await files.rename(join(directory, from), join(directory, to));
  else if (!present.includes(to)) await create(parts, to);
  await files.syncDirectory(directory);
}

async function create({ files, directory }: LeavingMarkParts, name: string): Promise<void> {
  await (await files.create(join(directory, name))).close();
}
