/** What the pool and its threads say to each other. All of it survives a structured clone. */
import type { SpaceId } from '@engram/kernel';
import type { Cue, RecallOptions, RecallResult } from '../cue.js';
import type { ImageUpdate } from '../table/image-updates.js';

/** Work that only reads a table. */
export interface Task {
  readonly kind: 'recall';
  readonly space: SpaceId;
  readonly cue: Cue;
  readonly options: RecallOptions;
}

export interface JobMessage {
  /** Counts the jobs of one thread from 1. */
  readonly number: number;
  readonly table: number;
  readonly update: ImageUpdate | undefined;
  readonly task: Task;
}

/** A thread answers its jobs in order. Undefined for one that it has skipped, or that has thrown. */
export type JobAnswer = RecallResult | undefined;

/** What a thread needs for cues with vectors. */
export interface VectorAccess {
  /** The lmdb file, which has the floats. */
  readonly file: string;
  readonly scratchArea: number;
}

/** A thread that answers recalls. */
export interface RecallThread {
  /** Gives it a job. */
  send(job: JobMessage): void;
  /**
   * Makes it skip the jobs that were sent so far and have not begun, and blocks until it runs none of them. Returns false if
   * that takes too long.
   */
  interrupt(): boolean;
  /** Nothing is heard of it afterwards. A promise resolves when its memory is freed. */
  end(): void | Promise<void>;
}

/** What a thread reports, never from within a call of it. */
export interface RecallThreadEvents {
  /** It can take jobs. */
  ready(): void;
  /** It has finished its oldest job. */
  answered(answer: JobAnswer): void;
  /** It has ended by itself. */
  failed(error: unknown): void;
}
