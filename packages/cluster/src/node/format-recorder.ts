import type { Clock } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import type { ClusterFormat } from '@engram/placement/core';
import type { ReplicatedNodeOptions } from './driver-options.js';
import { recordFormat } from './storage/data-directory.js';

/** Delay before a format is recorded again after a failure. */
const retryMs = 500;

type RecorderOptions = Pick<ReplicatedNodeOptions, 'nodeId' | 'dataDirectory' | 'ports' | 'log'>;

/** The format that this node may write. Nothing is written in a new format before the data directory says so. */
export class FormatRecorder {
  readonly #options: RecorderOptions;
  readonly #clock: Clock;
  #recorded = 1;
  #isRecording = false;

  constructor(options: RecorderOptions, clock: Clock) {
    this.#options = options;
    this.#clock = clock;
  }

  mayWrite(format: number): boolean {
    return format <= this.#recorded;
  }

  /** Records formats, and retries, until `wanted` returns one that may be written, or none. */
  async follow(wanted: () => ClusterFormat | undefined): Promise<void> {
    if (this.#isRecording) return;
    this.#isRecording = true;
    const { nodeId, dataDirectory, ports, log } = this.#options;
    for (let format = wanted(); format !== undefined && !this.mayWrite(format.number); format = wanted()) {
      try {
        await recordFormat(dataDirectory, nodeId, format, ports?.files);
        this.#recorded = format.number;
      } catch (error) {
        log.warn({ err: error }, `format ${format.number} of the cluster cannot be used yet: it could not be recorded`);
        await sleep(this.#clock, retryMs);
      }
    }
    this.#isRecording = false;
  }
}
