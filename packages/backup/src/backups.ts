/** Makes, lists and removes the backups of a node. */
import { EngramError, type Clock, type ClusterId, type Log, type Random } from '@engram/kernel';
import { BackupDirectory, writeFailure, type FoundBackup, type StartedBackup } from './backup-directory.js';
import type { BackupNodes } from './backup-nodes.js';
import { backupIdAt, bytesOf, type BackupManifest, type BackupPart } from './manifest.js';
import { PartWriter } from './part-writer.js';
import { takeSnapshot, type TakenSnapshot } from './take-snapshot.js';

/** What a node needs to make backups. */
export interface BackupsOptions {
  readonly nodes: BackupNodes;
  /** `backup.directory`. Undefined when it is not set. */
  readonly directory: string | undefined;
  readonly dataDirectory: string;
  readonly bytesPerSecondMax: number;
  /** The size after which a new file begins. @default 64 MiB */
  readonly partBytesMax?: number;
  readonly version: string;
  readonly clusterId: () => ClusterId | undefined;
  readonly clock: Clock;
  readonly wallClockMs: () => number;
  readonly random: Random;
  readonly log: Pick<Log, 'info' | 'warn'>;
}

/** How a backup is. */
export interface BackupStatus {
  readonly id: string;
  /** `interrupted`: the node stopped while it made the backup. */
  readonly state: 'running' | 'complete' | 'failed' | 'interrupted';
  readonly description: string;
  readonly startedAt: string;
  /** The moment of the backup. */
  readonly takenAt?: string;
  readonly bytes: number;
  /** Partitions that are read, of all. */
  readonly partitionsDone: number;
  readonly partitions: number;
  readonly error?: string;
}

/** For the metrics. */
export interface BackupCounters {
  readonly failures: number;
  /** The last complete backup. Undefined without one. */
  readonly last: { readonly takenAtMs: number; readonly bytes: number } | undefined;
  /** The end of the archive of the log. */
  readonly archivedUntilMs?: number | undefined;
}

interface Running {
  readonly started: StartedBackup;
  readonly writer: PartWriter;
  readonly stop: AbortController;
  /** Resolves to the failure, if there is one. */
  readonly ended: Promise<EngramError | undefined>;
  partitionsDone: number;
}

/** A backup of another node that is older was interrupted. */
const elsewhereMs = 86_400_000;

export class Backups {
  readonly #options: BackupsOptions;
  readonly #directory: BackupDirectory | undefined;
  #running: Running | undefined;
  #starting = false;
  #counters: BackupCounters = { failures: 0, last: undefined };

  constructor(options: BackupsOptions) {
    const { directory, dataDirectory } = options;
    this.#options = options;
    this.#directory = directory === undefined ? undefined : new BackupDirectory(directory, dataDirectory);
  }

  get counters(): BackupCounters {
    return this.#counters;
  }

  /** Finds the last backup, for the metrics. Must be called once, at the start. */
  async open(): Promise<void> {
    const found = await this.#directory?.list().catch((error: unknown) => {
      this.#options.log.warn({ err: error }, 'the backups of this node cannot be listed');
      return [];
    });
    const last = found?.findLast((each) => each.kind === 'complete');
    if (last?.kind === 'complete') this.#note(last.manifest);
  }

  /**
   * Begins a backup and returns at once.
   *
   * @throws EngramError `precondition_failed` while another one is being made, or when the directory cannot be used
   */
  async create(description: string): Promise<BackupStatus> {
    const directory = this.#configured();
    if (this.#running || this.#starting)
      throw new EngramError(
        'precondition_failed',
        `This node is making a backup already${this.#running ? `: ${this.#running.started.id}` : ''}.`,
        { hint: '`engram backup status` shows its progress.' },
      );
    this.#starting = true;
    try {
      const started = startedNow(this.#options, description);
      const writer = new PartWriter(await directory.create(started), this.#options.partBytesMax);
      // What was interrupted cannot be continued, because the logs of the nodes have gone on.
      for (const each of await directory.list())
        if (
          each.kind === 'incomplete' &&
          !each.hasManifest &&
          each.started.id !== started.id &&
          !this.#isElsewhere(each.started)
        )
          await directory.remove(each.started.id).catch(() => undefined);
      const stop = new AbortController();
      const running: Running = {
        started,
        writer,
        stop,
        partitionsDone: 0,
        ended: this.#run(directory, started, writer, stop.signal),
      };
      this.#running = running;
      void running.ended.finally(() => (this.#running = undefined));
      return this.#runningStatus(running);
    } finally {
      this.#starting = false;
    }
  }

  /** Makes a backup and waits for it. @throws EngramError if it fails */
  async make(description: string): Promise<BackupManifest> {
    const { id } = await this.create(description);
    const cause = await this.#running?.ended;
    const found = await this.#configured().find(id);
    if (found?.kind === 'complete') return found.manifest;
    throw new EngramError('unavailable', `The backup ${id} has failed: ${found?.started.error ?? 'it was removed'}`, {
      cause,
    });
  }

  /** The complete backups, the oldest first. */
  async complete(): Promise<readonly BackupManifest[]> {
    return (await this.#configured().list()).flatMap((each) => (each.kind === 'complete' ? [each.manifest] : []));
  }

  /** @throws EngramError `invalid_argument` if there is no such backup */
  async status(id: string): Promise<BackupStatus> {
    if (this.#running?.started.id === id) return this.#runningStatus(this.#running);
    const found = await this.#configured().find(id);
    if (found === undefined) throw notFound(id);
    return this.#statusOf(found);
  }

  /** All backups on this node, the newest first. */
  async list(): Promise<readonly BackupStatus[]> {
    const found = await this.#configured().list();
    return found
      .map((each) =>
        this.#running !== undefined && each.kind === 'incomplete' && each.started.id === this.#running.started.id
          ? this.#runningStatus(this.#running)
          : this.#statusOf(each),
      )
      .reverse();
  }

  /** Removes a backup, or stops the one that is being made. @throws EngramError `invalid_argument` */
  async remove(id: string): Promise<void> {
    const directory = this.#configured();
    if (this.#running?.started.id === id) {
      this.#running.stop.abort(new EngramError('unavailable', 'It was stopped.'));
      await this.#running.ended;
    }
    if ((await directory.find(id)) === undefined) throw notFound(id);
    await directory.remove(id);
  }

  /** A piece of a file of a backup. Empty at the end of the file. */
  read(id: string, file: string, from: number, bytesMax: number): Promise<Buffer> {
    return this.#configured().read(id, file, from, bytesMax);
  }

  /** Stops the backup that is being made. */
  async close(): Promise<void> {
    this.#running?.stop.abort(new EngramError('shutting_down', 'The node was stopped.'));
    await this.#running?.ended;
  }

  async #run(
    directory: BackupDirectory,
    started: StartedBackup,
    writer: PartWriter,
    signal: AbortSignal,
  ): Promise<EngramError | undefined> {
    // The caller notes the backup as running first.
    await Promise.resolve();
    const { nodes, clock, wallClockMs, bytesPerSecondMax, log } = this.#options;
    const { id } = started;
    log.info({ backup: id }, 'a backup has begun');
    try {
      const taken = await takeSnapshot({
        backup: id,
        nodes,
        clock,
        wallClockMs,
        bytesPerSecondMax,
        signal,
        write: (chunk) => writer.write(chunk),
        onProgress: (partitionsDone) => {
          if (this.#running) this.#running.partitionsDone = partitionsDone;
        },
      });
      const manifest = newManifest(this.#options, started, taken, await writer.finish(), writer.format);
      await directory.complete(manifest);
      this.#note(manifest);
      log.info(
        { backup: id, bytes: bytesOf(manifest), heldMs: taken.heldMs },
        'the backup is complete; writes waited for heldMs',
      );
      return undefined;
    } catch (cause) {
      await writer.abandon();
      const error = writeFailure(cause, directory.path);
      this.#counters = { ...this.#counters, failures: this.#counters.failures + 1 };
      log.warn({ backup: id, err: error }, 'the backup has failed');
      await directory.fail({ ...started, error: `${error.message} ${error.hint}` }).catch(() => undefined);
      return error;
    }
  }

  /** Another node that shares the directory may be making it. */
  #isElsewhere({ node, started_at, error }: StartedBackup): boolean {
    const ageMs = this.#options.wallClockMs() - Date.parse(started_at);
    return error === undefined && node !== undefined && node !== this.#options.nodes.self && ageMs < elsewhereMs;
  }

  #statusOf(found: FoundBackup): BackupStatus {
    const status = statusOf(found, this.#options.nodes.partitions);
    return found.kind === 'incomplete' && this.#isElsewhere(found.started) ? { ...status, state: 'running' } : status;
  }

  #note(manifest: BackupManifest): void {
    this.#counters = {
      ...this.#counters,
      last: { takenAtMs: Date.parse(manifest.taken_at), bytes: bytesOf(manifest) },
    };
  }

  #configured(): BackupDirectory {
    if (this.#directory) return this.#directory;
    throw new EngramError('precondition_failed', 'This node has no backup directory.', {
      hint: 'Set backup.directory (ENGRAM_BACKUP_DIRECTORY) to a directory on another disk than the data, and restart the node.',
    });
  }

  #runningStatus({ started, writer, partitionsDone }: Running): BackupStatus {
    return {
      id: started.id,
      state: 'running',
      description: started.description,
      startedAt: started.started_at,
      bytes: writer.bytes,
      partitionsDone,
      partitions: this.#options.nodes.partitions,
    };
  }
}

/** What begins at this moment: a backup, or a part of an archive. */
export function startedNow(
  { nodes, wallClockMs, random }: Pick<BackupsOptions, 'nodes' | 'wallClockMs' | 'random'>,
  description: string,
): StartedBackup {
  const nowMs = wallClockMs();
  const id = backupIdAt(nowMs, random.below(4_096));
  return { id, description, started_at: new Date(nowMs).toISOString(), node: nodes.self };
}

/** The manifest of what was begun, once its parts are written. */
export function newManifest(
  { nodes, version, clusterId }: Pick<BackupsOptions, 'nodes' | 'version' | 'clusterId'>,
  { id, description, started_at }: StartedBackup,
  { positions, takenAtMs }: TakenSnapshot,
  parts: readonly BackupPart[],
  format: number,
): BackupManifest {
  const cluster = clusterId();
  return {
    format,
    id,
    description,
    version,
    ...(cluster !== undefined && { cluster_id: cluster }),
    node: nodes.self,
    started_at,
    taken_at: new Date(takenAtMs).toISOString(),
    partitions: nodes.partitions,
    positions: positions.filter(([, , seq]) => seq > 0),
    parts,
  };
}

function statusOf(found: FoundBackup, partitions: number): BackupStatus {
  if (found.kind === 'incomplete') {
    const { id, description, started_at: startedAt, error } = found.started;
    const state = error === undefined ? ('interrupted' as const) : ('failed' as const);
    return { id, state, description, startedAt, bytes: 0, partitionsDone: 0, partitions, ...(error && { error }) };
  }
  const { manifest } = found;
  return {
    id: manifest.id,
    state: 'complete',
    description: manifest.description,
    startedAt: manifest.started_at,
    takenAt: manifest.taken_at,
    bytes: bytesOf(manifest),
    partitionsDone: manifest.partitions,
    partitions: manifest.partitions,
  };
}

function notFound(id: string): EngramError {
  return new EngramError('invalid_argument', `This node has no backup ${id}.`, {
    hint: '`engram backup list` shows those that it has. A backup is stored on the node that created it.',
  });
}
