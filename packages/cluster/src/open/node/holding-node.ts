/** Runs the node of a locked directory with that directory's settings, and ends it when it fails or the directory is lost. */
import { EngramError, OptionsError, type Log } from '@engram/kernel';
import { beatMs, nextStep } from '@engram/kernel/internal/core';
import { guardedFiles, lossOf, withGuard, type DirectoryGuard } from '@engram/kernel/internal/node';
import type { LogFileSystem } from '@engram/replication';
import {
  holderSettings,
  mayHold,
  settingsToRecord,
  type DirectorySettings,
  type KnownCluster,
} from '../../core/holding.js';
import type { Host } from '../../node/host.js';
import type { NodeParts } from '../../node/node-tuning.js';
import { lacksDescriptors } from '../../node/replicas/room-watch.js';
import type { ReplicatingNode } from '../../node/replicating-node.js';
import { readText, writeDurably } from '../../node/storage/durable-file.js';
import { hasOtherFounder } from '../../node/storage/formation-file.js';
import type { NodeEnd, NodeOrder } from '../devices.js';
import { candidateOf, lacksPeersError, parseSettings, settingsFileOf, settingsText } from '../directory-settings.js';
import { startServingNode, type NodeSite } from './serving-node.js';

/**
 * Each write checks the directory itself. This bounds how long the reads and locks of a lone node outlive it. Among others a
 * majority confirms those, so the check waits for the beat, which wakes the node anyway.
 */
const checkEveryMs = { alone: 100, amongOthers: beatMs };

export interface HoldingSite extends NodeSite {
  readonly guard: DirectoryGuard | undefined;
  /** The default bound for the memory of this process. */
  readonly fittingBytes: number;
}

export interface HoldingNode {
  /** Resolves when the node has nothing open any more. */
  readonly ended: Promise<NodeEnd>;
  stop(): void;
}

/** The `openDirectory` of a host whose caller keeps the lock. */
export function lockedDirectory(walPath: string, guard: DirectoryGuard | undefined): Host['openDirectory'] {
  return async (path) => ({ path, walPath, release: withGuard(async () => undefined, guard) });
}

export async function startHoldingNode(order: NodeOrder, site: HoldingSite): Promise<HoldingNode> {
  const [{ settings, log }, { host, guard, fittingBytes }] = [order, site];
  const file = new SettingsFile(settingsFileOf(settings.directory), guardedFiles(host.files, guard), log);
  const candidate = candidateOf(settings);
  let recorded = await file.read();
  if (!mayHold(recorded, candidate)) throw lacksPeersError(settings, recorded);
  const own = holderSettings(recorded, candidate, fittingBytes);
  const hasJoined = await hasOtherFounder(settings.directory, host.files);
  let node!: ReplicatingNode;
  // An earlier release may have held the directory last, so the node's own data has the last word.
  const beforeListen = (parts: NodeParts): void => {
    ({ node } = parts);
    // Only a voter stores the map.
    recorded = { ...recorded, ...(hasJoined && { hasOthers: true }), ...knownCluster(node) };
    if (!mayHold(recorded, candidate)) throw lacksPeersError(settings, recorded);
    if ((recorded.partitions ?? own.partitions) !== own.partitions)
      throw new OptionsError('partitions', `must be ${recorded.partitions}, as in ${settings.directory}`);
    site.tuning?.beforeListen?.(parts);
  };
  const stopServing = await startServingNode(
    { ...order, settings: { ...settings, ...own } },
    { ...site, tuning: { ...site.tuning, beforeListen } },
  ).catch(async (error: unknown) => {
    await file.write(recorded);
    throw error;
  });
  const record = (): Promise<void> =>
    file.write((recorded = settingsToRecord(recorded, candidate, own, knownCluster(node))));
  await record();
  node.peers.observe({ onCheck: () => void (node.isClosing || record()) });
  if (!candidate.isCommand && !recorded.isBoundSet && own.storeBytesMax > fittingBytes)
    log.warn(
      { storeBytesMax: own.storeBytesMax, fittingBytes },
      'this process holds a store that may outgrow its memory; give it more, or set storeBytesMax',
    );

  let end!: (why: NodeEnd) => void;
  const check = (): void => {
    const why = lossOf(guard) ? ({ kind: 'lost' } as const) : failureOf(node);
    if (why) end(why);
  };
  let stopChecking: () => void;
  const checkLater = (): void => {
    const at = nextStep(host.clock.now(), checkEveryMs[recorded?.hasOthers ? 'amongOthers' : 'alone']);
    stopChecking = host.clock.schedule(at, () => (checkLater(), check()));
  };
  checkLater();
  node.on('failed', check);
  const ended = new Promise<NodeEnd>((resolve) => (end = resolve)).then(async (why): Promise<NodeEnd> => {
    stopChecking();
    const isBroken = why.kind !== 'stopped' || lossOf(guard) !== undefined;
    if (!isBroken) void record();
    await stopServing(isBroken).catch((err: unknown) => log.error({ err }, 'the node has not closed cleanly'));
    await file.written;
    return lossOf(guard) ? { kind: 'lost' } : why;
  });
  return { ended, stop: () => end({ kind: 'stopped' }) };
}

function knownCluster({ id, driver }: ReplicatingNode): KnownCluster | undefined {
  const map = driver.map() ?? driver.recovery.storedVote()?.state.value;
  return map && { hasOthers: map.roster.some((each) => each.id !== id), partitions: map.table.length };
}

/** A node that would fail again in the same way, such as one that its cluster has excluded, stays to tell its processes why. */
function failureOf({ driver, membership }: ReplicatingNode): NodeEnd | undefined {
  // Another process of the directory may have descriptors left.
  if (driver.lackOfRoom?.reason === lacksDescriptors) return { kind: 'failed', reason: `EMFILE: ${lacksDescriptors}` };
  const { logError } = driver;
  const needsRestart = logError !== undefined || driver.needsRestart || driver.hasLostVote || membership.needsRestart;
  if (!needsRestart || driver.isRemoved) return undefined;
  return { kind: 'failed', reason: logError ?? driver.failure ?? membership.failure ?? 'its vote cannot be written' };
}

/** A full disk must not keep a store from opening, so a failed write is only repeated with the next one. */
class SettingsFile {
  written: Promise<void> = Promise.resolve();
  readonly #path: string;
  readonly #files: LogFileSystem;
  readonly #log: Log;
  #text: string | undefined;
  #hasWarned = false;

  constructor(path: string, files: LogFileSystem, log: Log) {
    this.#path = path;
    this.#files = files;
    this.#log = log;
  }

  async read(): Promise<DirectorySettings> {
    const settings = parseSettings(await readText(this.#path, this.#files));
    if (!settings) this.#log.warn({}, `${this.#path} is damaged, and is replaced by the settings of this process`);
    this.#text = settingsText(settings ?? {});
    return settings ?? {};
  }

  write(settings: DirectorySettings): Promise<void> {
    const text = settingsText(settings);
    if (text === this.#text) return this.written;
    this.#text = text;
    return (this.written = this.written
      .then(() => writeDurably(this.#path, text, this.#files))
      .catch((err: unknown) => {
        if (!this.#hasWarned && !(err instanceof EngramError))
          this.#log.warn({ err }, `${this.#path} cannot be written`);
        [this.#text, this.#hasWarned] = [undefined, true];
      }));
  }
}
