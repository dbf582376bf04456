import { after, EngramError, type Random } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import type { SimEnv, SimNode, SimWorld } from '@engram/kernel/sim';
import type { AckLevel, DurableLog } from '../../src/index.js';
import { LogHandle } from '../../src/node/log/log-handle.js';
import { settingsOf } from '../../src/node/log/settings.js';
import { SimulatedFileSystem, slowFileSystem } from '../../src/testing/index.js';
import type { LogModel } from './log-model.js';
import { simulatedHost } from './simulated-host.js';

const key = Buffer.alloc(32).toString('base64');
const wal = { segmentBytesMax: 2_048, groupBytesMax: 1_024, entryBytesMax: 256, layOutBytes: 0, fullProbeBytes: 64 };
const expectedCodes = ['unavailable', 'not_primary', 'disk_full', 'shutting_down'];

/** A machine whose process appends, follows with a cursor and trims, and tells the model what it sees. */
export class ReplicaMachine {
  readonly id: string;
  readonly node: SimNode;
  files = new SimulatedFileSystem();
  syncMs = 1;
  isWriting = true;
  /** Calls of the running process that have not ended. */
  calls = 0;
  /** True from the loss of the disk until the replica says that it has caught up. */
  lacksData = false;
  readonly #model: LogModel;
  readonly #wal: typeof wal;
  readonly #random: Random;
  #running: { readonly log: DurableLog; readonly env: SimEnv } | undefined;
  #savedCursor = 0;
  #trimmedAtLoss = 0;
  #written = 0;
  #wasRestored = false;

  constructor(world: SimWorld, model: LogModel, id: string, replicas: Record<string, string>, rollsEarly = false) {
    this.#wal = { ...wal, ...(rollsEarly && { shortBytes: 256 }) };
    this.id = id;
    this.#model = model;
    this.#random = world.random(id);
    this.node = world.addNode(id, (env) => (void this.#boot(env, replicas), {}), { address: replicas[id]! });
  }

  get log(): DurableLog | undefined {
    return this.#running?.log;
  }

  kill(how: 'process' | 'power' | 'disk'): void {
    this.#running = undefined;
    this.calls = 0;
    if (this.node.alive) this.node.kill(how === 'process' ? how : 'power');
    if (how === 'power') this.files = this.files.afterPowerCut(this.#random);
    if (how !== 'disk') return;
    [this.files, this.#savedCursor, this.lacksData] = [new SimulatedFileSystem(), 0, true];
    this.#trimmedAtLoss = this.#model.trimmed;
    this.#model.diskLost(this.id);
  }

  /** Copies the disk. The returned function kills the process, and puts the copy back. */
  copyDisk(random: Random): () => void {
    const [files, cursor] = [this.files.afterPowerCut(random), this.#savedCursor];
    return () => {
      this.kill('disk');
      [this.files, this.#savedCursor, this.#wasRestored] = [files, cursor, true];
      files.isFull = false;
    };
  }

  start(): void {
    if (!this.node.alive) this.node.restart();
  }

  /** Calls the log in its process, if that runs. */
  call(fact: string, use: (log: DurableLog) => Promise<unknown>): void {
    if (!this.#running) return;
    const { env, log } = this.#running;
    this.calls++;
    after(env.clock, 0, async () => {
      await use(log).then(() => this.#model.count(fact), expected);
      // After a close, the restart ends the call.
      if (fact !== 'closes') this.calls--;
    });
  }

  /** A primary appends several entries within this time. */
  burst(ms: number): void {
    if (this.#running?.log.status().role !== 'primary') return;
    const { env, log } = this.#running;
    for (let left = 4; left > 0; left--)
      after(env.clock, this.#random.below(ms), () => void this.#append(log, 'quorum'));
  }

  /** Reads until `isLast` says so. */
  async read(log: DurableLog, from: number, isLast: (position: number) => Promise<boolean>): Promise<void> {
    let previous = from - 1;
    for await (const { position, bytes } of log.follow(from)) {
      const { first } = log.status();
      this.#model.check(first <= this.#model.trimmed + 1, `${this.id} begins at ${first}, which nobody has trimmed`);
      if (previous === 0 && first > 1) this.#model.count('readers that began after trimmed entries');
      this.#model.read(previous || Math.min(first, position) - 1, position, bytes.toString());
      previous = position;
      if (await isLast(position)) return;
    }
  }

  async #boot(env: SimEnv, replicas: Record<string, string>): Promise<void> {
    const random = env.random.fork('user');
    const files = slowFileSystem(this.files, env.clock, () => this.syncMs * 2 * random.float());
    const peers = Object.keys(replicas).length > 1 && { id: this.id, replicas, key };
    const settings = settingsOf({ directory: '/log', host: simulatedHost(env, files), ...peers });
    const shipping = {
      ...settings.tuning.shipping,
      appendEntries: 4,
      batchEntries: 3,
      windowEntries: 6,
      ringEntries: 8,
    };
    let log: DurableLog | undefined;
    while (
      !(log = await LogHandle.open({ ...settings, tuning: { wal: this.#wal, shipping, tailBytes: 512 } }).catch(
        expected,
      ))
    )
      await sleep(env.clock, 300);
    this.#running = { log, env };
    this.#model.check(log.cursor('reader') >= this.#savedCursor, `the cursor of ${this.id} went back`);
    void this.#follow(log, random);
    while (this.isWriting) {
      const { role, committed, problem = '' } = log.status();
      this.#model.check(this.#wasRestored || !problem.includes('older copy'), `${this.id} says that ${problem}`);
      if (role !== 'joining') this.lacksData = false;
      if (role === 'primary' || random.chance(0.02))
        for (let left = random.below(3); left >= 0; left--)
          void this.#append(log, random.pick(['quorum', 'quorum', 'local', 'all', peers ? 'replica' : 'local']));
      if (this.#savedCursor > 0 && random.chance(0.02)) {
        const position = random.below(committed + 1);
        this.#model.trimmed = Math.max(this.#model.trimmed, position);
        this.call('trims', (open) => open.trim(position));
      }
      await sleep(env.clock, random.below(300));
    }
  }

  #follow(log: DurableLog, random: Random): Promise<void> {
    return this.read(log, log.cursor('reader') + 1, async (position) => {
      if (random.chance(0.1))
        await log.saveCursor('reader', position).then(() => (this.#savedCursor = position), expected);
      return false;
    }).catch(async (error: EngramError) => {
      // A refill can begin at one primary, and go on at another that had trimmed more before the disk was lost.
      if (!(Number(error.details['first']) <= this.#trimmedAtLoss + 1)) throw error;
      this.#model.count('refills that skipped trimmed entries');
      await log.deleteCursor('reader').catch(expected);
    });
  }

  async #append(log: DurableLog, ack: AckLevel): Promise<void> {
    const text = `${this.id}${++this.#written}`;
    try {
      const position = await log.append(text, { ack });
      if (ack === 'quorum' || ack === 'all') this.#model.committed(position, text);
      else this.#model.acknowledgedWeakly(text, this.id);
      this.#model.count('acknowledged');
    } catch (error) {
      expected(error);
      if ((error as EngramError).details['indeterminate']) this.#model.count('indeterminate');
      else this.#model.refused(text);
    }
  }
}

function expected(error: unknown): undefined {
  if (!(error instanceof EngramError && expectedCodes.includes(error.code))) throw error;
}
