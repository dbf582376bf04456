import { EngramError, type NodeId } from '@engram/kernel';
import type { ClusterMember, RunningNodeHandle } from './cluster-node.js';
import type { LeavePlan } from '../core/leaving/departure.js';
import { leavePlanOf, type LeaveOptions } from './leave.js';
import type { ClusterNodeEvents } from './node-events.js';
import type { ValueHandle, ValueOptions } from './turns/replicated-value.js';
import type { ReplicatingNode } from './replicating-node.js';
import type { Leader, LockAttempt, Turn, TurnOptions } from './turns/turn.js';

/** What every running node offers. Subclasses add what they replicate, and close it. */
export abstract class NodeHandle implements RunningNodeHandle {
  /** Membership and replication of the node. */
  protected readonly node: ReplicatingNode;
  /** Whether the map forgets nodes that have handed everything over. A purge must know every disk that had data. */
  protected readonly forgetsAbsentNodes: boolean = false;
  #leaving: Promise<void> | undefined;
  #closing: Promise<void> | undefined;

  constructor(node: ReplicatingNode) {
    this.node = node;
  }

  get id(): NodeId {
    return this.node.id;
  }

  get address(): string {
    return this.node.address;
  }

  get failure(): string | undefined {
    return this.node.failure;
  }

  get waitsFor(): string | undefined {
    return this.node.waitsFor;
  }

  ready(options?: { readonly signal?: AbortSignal }): Promise<void> {
    return this.node.ready(options);
  }

  members(): readonly ClusterMember[] {
    return this.node.members();
  }

  value<Value>(name: string): ValueHandle<Value> {
    return this.node.value(name);
  }

  lead(name: string, work: (turn: Turn) => unknown, options?: TurnOptions): Promise<void> {
    return this.node.turns.lead(name, work, options);
  }

  lock<Result>(
    name: string,
    work: (turn: Turn) => Result | PromiseLike<Result>,
    options?: TurnOptions,
  ): Promise<Result> {
    return this.node.turns.lock(name, work, options);
  }

  tryLock<Result>(
    name: string,
    work: (turn: Turn) => Result | PromiseLike<Result>,
    options?: TurnOptions,
  ): Promise<LockAttempt<Result>> {
    return this.node.turns.tryLock(name, work, options);
  }

  leaderOf(name: string, options?: ValueOptions): Promise<Leader | undefined> {
    return this.node.leaderOf(name, options);
  }

  on<Name extends keyof ClusterNodeEvents>(name: Name, listener: (about: ClusterNodeEvents[Name]) => void): () => void {
    return this.node.on(name, listener);
  }

  removeNode(id: string, options?: { readonly signal?: AbortSignal }): Promise<void> {
    return this.node.removeNode(id, options);
  }

  async leave(options?: LeaveOptions): Promise<void> {
    const plan = leavePlanOf(options, this.forgetsAbsentNodes);
    return (this.#leaving ??= this.#leave(plan));
  }

  async #leave(plan: LeavePlan): Promise<void> {
    const turnsEnded = this.node.turns.close();
    if (turnsEnded) await turnsEnded;
    const failure = this.isClosing && !plan.permanent ? undefined : await this.node.awaitTurnToLeave(plan);
    if (!this.isClosing) await this.node.handOver();
    await this.close();
    if (failure) throw failure;
  }

  close(): Promise<void> {
    this.#closing ??= (this.node.turns.close()?.then(() => this.runClose()) ?? this.runClose()).finally(() =>
      this.node.calls.end(),
    );
    return this.#closing;
  }

  /** Closes the node at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Closes the node and what it replicates. Called once. */
  protected abstract runClose(): Promise<void>;

  /** Whether `close` was called. */
  protected get isClosing(): boolean {
    return this.#closing !== undefined;
  }

  /** @throws EngramError `shutting_down` after `close` */
  protected checkOpen(): void {
    if (this.isClosing) throw new EngramError('shutting_down', 'This node is closed.');
  }
}
