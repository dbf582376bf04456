import type { Random } from '@engram/kernel';
import { SimulatedTables } from '@engram/memory/testing';
import { SimulatedFileSystem } from '@engram/replication/testing';
import type { EngramProcess } from './engram-process.js';

/** The parts of a machine that outlive the processes on it. */
export class Machine {
  readonly id: string;
  /** Whether its node is configured without a cluster and belongs to none. */
  isAlone = false;
  /** The number of the machine in the cluster, from 1. */
  readonly number: number;
  files = new SimulatedFileSystem();
  tables = new SimulatedTables();
  /** The latest process that opened this disk, alive or dead. The entries that it had applied are durable here. */
  latest: EngramProcess | undefined;
  /** Whether the machine has lost its first disk with all data. */
  hasLostDisk = false;
  /** Why the last process could not start. */
  startFailure: string | undefined;
  /** The average duration of a sync of the disk. */
  syncMs = 1;

  constructor(number: number) {
    this.number = number;
    this.id = `n${number}`;
  }

  get host(): string {
    return `10.0.0.${this.number}`;
  }

  get swimAddress(): string {
    return `${this.host}:7946`;
  }

  get grpcAddress(): string {
    return `${this.host}:50051`;
  }

  get httpAddress(): string {
    return `${this.host}:7432`;
  }

  /** A full disk refuses new data, but its files can be read. */
  get isFull(): boolean {
    return this.files.isFull;
  }

  set isFull(isFull: boolean) {
    this.files.isFull = isFull;
  }

  /** Replaces the disk with an empty one. */
  loseDisk(): void {
    this.files = Object.assign(new SimulatedFileSystem(), { copiesOnWrite: this.files.copiesOnWrite });
    this.tables = new SimulatedTables();
    this.hasLostDisk = true;
  }

  /**
   * Data that was not synced may be lost. A commit of the store is one transaction, so it is lost completely or not
   * at all.
   */
  losePower(random: Random): void {
    this.files = this.files.afterPowerCut(random);
  }
}
