import { after, type Random } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import type { SimEnv, SimNode } from '@engram/kernel/sim';
import type { DurableLog } from '../../src/index.js';
import { LogHandle } from '../../src/node/log/log-handle.js';
import { settingsOf, type LogSettings } from '../../src/node/log/settings.js';
import { SimulatedFileSystem } from '../../src/testing/simulated-file-system.js';
import { slowFileSystem } from '../../src/testing/slow-file-system.js';
import { expected, PodProgram } from './pod-program.js';
import { simulatedHost } from './simulated-host.js';
import type { Trial } from './trial.js';
import { drawRelease, withRelease, type Release } from './unequal-releases.js';

const key = Buffer.alloc(32).toString('base64');
const unusedAddress = '10.0.0.250:7950';
const wal = { segmentBytesMax: 2_048, groupBytesMax: 1_024, entryBytesMax: 256, layOutBytes: 0, fullProbeBytes: 64 };
const shipping = { appendEntries: 6, batchEntries: 3, windowEntries: 6, ringEntries: 8 };

/** What the program keeps on the disk beside the log. */
interface ProgramDisk {
  /** The position that `saveCursor` has last confirmed. */
  cursor: number;
  store: { readonly position: number; readonly state: number };
}

const emptyDisk = (): ProgramDisk => ({ cursor: 0, store: { position: 0, state: 0 } });

/** A machine with a disk, on which `PodProgram` runs. */
export class ReplicaMachine {
  readonly trial: Trial;
  readonly id: string;
  readonly node: SimNode;
  files = new SimulatedFileSystem();
  disk = emptyDisk();
  syncMs = 1;
  /** When the last sync ends that has begun. It keeps its duration if `syncMs` changes. */
  syncsEndAtMs = 0;
  isWriting = true;
  /** Whether its program makes no calls of its own for now. */
  isResting = false;
  wasRestored = false;
  /** Whether it has `autoPromote` in a trial that uses the option. */
  mayPromoteItself = true;
  /** How its code differs from that of the others, in a trial with unequal replicas. */
  readonly release: Release | undefined;
  /** The appends at the level `quorum` that have failed here. */
  failures: string[] = [];
  /** The messages of all warnings of its processes. */
  warnings: string[] = [];
  /** Whether it can open connections. Those that are open go on working. */
  resolvesNames = true;
  program: PodProgram | undefined;
  readonly #random: Random;
  #lacksData = false;
  #written = 0;

  constructor(trial: Trial, id: string) {
    this.trial = trial;
    this.id = id;
    this.#random = trial.world.random(id);
    this.release = trial.hasUnequalReleases ? drawRelease(trial.world.random(`release of ${id}`)) : undefined;
    const boot = (env: SimEnv): object => {
      if (!trial.isAlone || id === 'a') void this.#boot(env);
      return {};
    };
    this.node = trial.world.addNode(id, boot, { address: trial.peers[id]! });
  }

  get log(): DurableLog | undefined {
    return this.program?.log;
  }

  /** True from the loss of the disk until the replica and its standby have caught up. */
  get lacksData(): boolean {
    const hasJoined = this.log !== undefined && this.log.status().role !== 'joining';
    if (hasJoined && this.disk.store.position >= this.trial.model.trimmed) this.#lacksData = false;
    return this.#lacksData;
  }

  nextText(): string {
    return `${this.id}${++this.#written}`;
  }

  kill(how: 'process' | 'power' | 'disk'): void {
    if (this.program) this.trial.model.died(this.program, this.program.isPrimary);
    this.program = undefined;
    if (this.node.alive) this.node.kill(how === 'process' ? how : 'power');
    if (how === 'power') this.files = this.files.afterPowerCut(this.#random);
    if (how !== 'disk') return;
    this.files = new SimulatedFileSystem();
    this.disk = emptyDisk();
    this.#lacksData = true;
    this.trial.model.diskLost(this.id);
  }

  /** Copies the disk. The returned function kills the process, and puts the copy back. */
  copyDisk(random: Random): () => void {
    const files = this.files.afterPowerCut(random);
    const disk = { ...this.disk };
    return () => {
      this.kill('disk');
      this.files = files;
      this.disk = disk;
      this.wasRestored = true;
      files.isFull = false;
    };
  }

  start(): void {
    if (!this.node.alive) this.node.restart();
  }

  restart(): void {
    this.kill('process');
    this.start();
  }

  /** Runs the function in the process, if there is one. */
  inProcess(use: (program: PodProgram) => unknown, delayMs = 0): void {
    const { program } = this;
    if (program) after(program.clock, delayMs, () => void use(program));
  }

  call(fact: string, use: (log: DurableLog) => Promise<unknown>): void {
    this.inProcess((program) => program.call(fact, use));
  }

  /** Closes the log, ends the process, and then calls `next`. */
  stop(next: () => void): void {
    const { world } = this.trial;
    const end = (program: PodProgram): void => {
      if (this.program !== program) return;
      this.kill('process');
      next();
    };
    this.inProcess((program) =>
      program.call('closes', () => program.close().then(() => world.at(world.nowMs, () => end(program)))),
    );
  }

  /** A primary appends several entries within this time. */
  burst(ms: number): void {
    if (!this.program?.isPrimary) return;
    for (let left = 4; left > 0; left--)
      this.inProcess((program) => this.isWriting && program.append('quorum'), this.#random.below(ms));
  }

  async #boot(env: SimEnv): Promise<void> {
    const random = env.random.fork('user');
    const settings = this.#settings(env, random);
    for (;;) {
      const log = await LogHandle.open(settings).catch(expected);
      if (log) {
        this.program = new PodProgram(this, log, env.clock, random);
        return this.program.run();
      }
      await sleep(env.clock, 300);
    }
  }

  #drawSyncMs(random: Random): number {
    const ms = this.syncMs * 2 * random.float();
    this.syncsEndAtMs = Math.max(this.syncsEndAtMs, this.trial.world.nowMs + ms);
    return ms;
  }

  #settings(env: SimEnv, random: Random): LogSettings {
    const { peers, uses, isAlone, rollsEarly, slowLinkMs } = this.trial;
    const files = slowFileSystem(this.files, env.clock, () => this.#drawSyncMs(random));
    const snapshot = () => ({ position: this.disk.store.position, bytes: Buffer.from(`${this.disk.store.state}`) });
    const settings = settingsOf({
      directory: '/log',
      host: simulatedHost(env, files),
      ...(!isAlone && { name: this.id, peers, key }),
      ...(!isAlone && uses.has('autoPromote') && { autoPromote: this.mayPromoteItself }),
      ...(uses.has('trim') && { snapshot }),
    });
    const tiny = {
      ...settings.tuning,
      wal: { ...wal, ...(rollsEarly && { shortBytes: 256 }) },
      shipping: { ...settings.tuning.shipping, ...shipping },
      tailBytes: 512,
    };
    // The tiny windows would allow six entries for each round trip.
    const tuning = slowLinkMs === undefined ? tiny : { ...settings.tuning, wal: { layOutBytes: 0 } };
    const warn: LogSettings['warn'] = (code, message) => {
      this.trial.model.count(code);
      this.warnings.push(message);
    };
    const connect: LogSettings['sockets']['connect'] = (address, node) =>
      settings.sockets.connect(this.resolvesNames ? address : unusedAddress, node);
    const ofToday = { ...settings, tuning, warn, sockets: { ...settings.sockets, connect } };
    return this.release ? withRelease(ofToday, this.release) : ofToday;
  }
}
