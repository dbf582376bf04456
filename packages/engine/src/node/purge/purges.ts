/** Leads all nodes through the steps of a purge. The nodes keep the progress, so any node can go on with one. */
import { setMaxListeners } from 'node:events';
import { RequestStreams, type ClusterDriver } from '@engram/cluster/internal/node';
import { EngramError, nowMs, type Clock, type NodeId, type Random, type SpaceId } from '@engram/kernel';
import { describeValue, isSpaceId } from '@engram/kernel/internal/core';
import { sleep } from '@engram/kernel/node';
import { backoffMs } from '@engram/kernel/internal/timing';
import type { PurgeReport, PurgedNode } from './purge-report.js';
import {
  purgeSteps,
  type PartitionPosition,
  type PurgeSteps,
  type StepAnswer,
  type StepRequest,
} from './purge-steps.js';

export interface PurgesParts {
  readonly self: NodeId;
  readonly steps: Pick<PurgeSteps, 'answer'>;
  /** Undefined on a node that runs alone. */
  readonly driver: Pick<ClusterDriver, 'answerCall' | 'isAlive' | 'links' | 'map' | 'partitionOf'> | undefined;
  readonly random: Random;
  readonly clock: Clock;
}

type Answer = StepAnswer | { readonly state: 'missing'; readonly reason: string };

const method = 'Purge';
const callMs = 5_000;
/** A node gets this long to answer for a barrier, even if another one has used up the time. */
const barrierCallMinMs = 500;
const roundMs = 250;
const barrierPauseMaxMs = 100;
/**
 * `settle` runs twice. A node that has no replica any more hands its diverged entries to the primary without getting them back, so
 * only a position that is taken afterwards covers them.
 */
const barrierSteps = [
  { step: 'hand-over', suffix: '' },
  { step: 'settle', suffix: ' first' },
  { step: 'settle', suffix: '' },
] as const;
const allSteps = [...barrierSteps, { step: 'apply', suffix: '' }, { step: 'purge', suffix: '' }] as const;
const missing: Answer = { state: 'missing', reason: 'it does not respond' };

export class Purges {
  readonly #parts: PurgesParts;
  readonly #closing = new AbortController();
  #streams: RequestStreams | undefined;

  constructor(parts: PurgesParts) {
    this.#parts = parts;
    // Each filter that waits at the barrier listens, once for each node.
    setMaxListeners(0, this.#closing.signal);
    parts.driver?.answerCall(method, async (_, bytes) => {
      const answer = await parts.steps.answer(readRequest(bytes));
      return { outcome: 'answered', response: Buffer.from(JSON.stringify(answer)), metadata: undefined };
    });
  }

  /**
   * Begins a purge, or goes on with one. Resolves when it has ended, or after `waitMs` with the state `running`.
   *
   * @throws EngramError `invalid_argument`, `shutting_down`
   */
  async run(waitMs: number, given?: string, signal?: AbortSignal): Promise<PurgeReport> {
    const { clock, random } = this.#parts;
    if (given !== undefined && (typeof given !== 'string' || !/^[0-9a-f]{24}$/.test(given)))
      throw new EngramError('invalid_argument', `id must be that of an earlier purge, not ${describeValue(given)}.`, {
        hint: 'Leave it out to begin a new one.',
        details: { field: 'id' },
      });
    const id = given ?? Buffer.from(random.bytes(12)).toString('hex');
    const endsAtMs = nowMs(clock) + waitMs;
    for (;;) {
      let report = await this.#round(id);
      // A node that has answered first may have got a replica from one that answered last.
      if (report.state === 'done') report = await this.#round(id);
      if (this.#closing.signal.aborted) throw new EngramError('shutting_down', 'This node is shutting down.');
      if (report.state !== 'running' || nowMs(clock) >= endsAtMs || signal?.aborted) return report;
      await sleep(clock, Math.min(roundMs, endsAtMs - nowMs(clock)), this.#closing.signal);
    }
  }

  /**
   * Waits until a node has every write to a space that any node had before this call, provisional and diverged ones included.
   *
   * @param primary The node that must have them.
   * @returns the nodes that may still have others after `waitMs`, in order
   */
  async collect(space: SpaceId, primary: NodeId | undefined, waitMs: number): Promise<readonly NodeId[]> {
    const { driver, clock, random } = this.#parts;
    const name = Buffer.from(random.bytes(12)).toString('hex');
    const endsAtMs = nowMs(clock) + waitMs;
    const all = this.#nodes();
    let nodes = all;
    let positions: readonly PartitionPosition[] = [];
    for (const { step, suffix } of barrierSteps) {
      const asked = { purge: name + suffix, step, positions: [], space };
      const answers = await Promise.all(nodes.map((node) => this.#outwait(node, asked, endsAtMs)));
      nodes = nodes.filter((_, at) => answers[at]!.state === 'done');
      positions = latestOf(answers).filter(([partition]) => partition === driver?.partitionOf(space));
    }
    if (primary !== undefined && nodes.includes(primary)) {
      const { state } = await this.#outwait(primary, { purge: name, step: 'apply', positions, space }, endsAtMs);
      if (state !== 'done') nodes = nodes.filter((node) => node !== primary);
    }
    return all.filter((node) => !nodes.includes(node));
  }

  async close(): Promise<void> {
    this.#closing.abort();
    await this.#streams?.close(0);
  }

  /** Goes as far as the nodes are. Those that answer purge without the others. */
  async #round(id: string): Promise<PurgeReport> {
    const all = this.#nodes();
    const answers = new Map<NodeId, Answer>();
    let [nodes, purge] = [all, id];
    let positions: readonly PartitionPosition[] = [];
    for (const { step, suffix } of allSteps) {
      await Promise.all(
        nodes.map(async (node) =>
          answers.set(node, await this.#ask(node, { purge: purge + suffix, step, positions }, callMs)),
        ),
      );
      if (step === 'hand-over') {
        nodes = all.filter((node) => answers.get(node) !== missing);
        // A node that comes back may bring forgets along, so the others begin again.
        purge = [id, ...nodes].join(' ');
      }
      if (step === 'settle') positions = latestOf(answers.values());
      const states = nodes.map((node) => answers.get(node)!.state);
      if (step !== 'purge' && states.every((state) => state === 'done')) continue;
      const movesOn = states.some((state) => state !== 'done' && state !== 'blocked');
      const isDone = nodes.length === all.length && states.every((state) => state === 'done');
      return {
        id,
        state: movesOn ? 'running' : isDone ? 'done' : 'incomplete',
        nodes: all.map((node) => reportOf(node, answers.get(node)!, step === 'purge')),
      };
    }
    throw new EngramError('internal', 'a purge ends with the step purge');
  }

  #nodes(): readonly NodeId[] {
    const { self, driver } = this.#parts;
    return [...new Set([self, ...(driver?.map()?.roster.map((node) => node.id) ?? [])])].sort();
  }

  /** Asks again while the node is waiting. */
  async #outwait(node: NodeId, asked: StepRequest, endsAtMs: number): Promise<Answer> {
    const { clock } = this.#parts;
    for (let retry = 0; ; retry++) {
      const answer = await this.#ask(node, asked, Math.max(barrierCallMinMs, Math.ceil(endsAtMs - nowMs(clock))));
      if (answer.state !== 'waiting' || nowMs(clock) >= endsAtMs || this.#closing.signal.aborted) return answer;
      await sleep(clock, backoffMs(retry, 2, barrierPauseMaxMs), this.#closing.signal);
    }
  }

  async #ask(node: NodeId, asked: StepRequest, timeoutMs: number): Promise<Answer> {
    const { self, steps, driver, clock } = this.#parts;
    if (node === self) return steps.answer(asked);
    if (!driver?.isAlive(node) || this.#closing.signal.aborted) return missing;
    this.#streams ??= new RequestStreams({ dialer: driver.links.dialer, connectTimeoutMs: 1_000, clock });
    const request = Buffer.from(JSON.stringify(asked));
    const outcome = await this.#streams.to(node)?.call({ method, request, metadata: new Map(), timeoutMs });
    if (outcome?.kind === 'answered') return JSON.parse(Buffer.from(outcome.response).toString()) as StepAnswer;
    return missing;
  }
}

function reportOf(node: NodeId, { state, reason }: Answer, isLastStep: boolean): PurgedNode {
  if (state !== 'done') return { node, state, ...(reason !== undefined && { reason }) };
  return isLastStep ? { node, state: 'purged' } : { node, state: 'waiting', reason: 'another node is not ready' };
}

/** Committed entries are in one log, so their numbers can be compared. */
function latestOf(answers: Iterable<Answer>): PartitionPosition[] {
  const latest = new Map<number, PartitionPosition>();
  for (const answer of answers)
    for (const position of ('positions' in answer && answer.positions) || [])
      if (position[2] > (latest.get(position[0])?.[2] ?? 0)) latest.set(position[0], position);
  return [...latest.values()];
}

function readRequest(bytes: Uint8Array): StepRequest {
  const { purge, step, positions, space } = JSON.parse(Buffer.from(bytes).toString()) as StepRequest;
  const isPosition = (value: unknown): boolean =>
    Array.isArray(value) && value.length === 3 && value.every(Number.isSafeInteger);
  const isStep = purgeSteps.includes(step) && (space === undefined || (isSpaceId(space) && step !== 'purge'));
  if (typeof purge === 'string' && isStep && Array.isArray(positions) && positions.every(isPosition))
    return { purge, step, positions, space };
  throw new EngramError('invalid_argument', 'This is not a purge step.');
}
