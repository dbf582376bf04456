import { hash64, type Instant } from '@engram/kernel';
import { clusterMapCodec, type MapContent, type RegisterState, type Voter } from '@engram/placement';
import { registerViolation, type RegisterOperation } from '../../../../tools/testing/register-checker.js';
import type { Coordinator, RegisterOutcome } from '../../src/core/coordinator.js';
import { BuiltInCoordinator } from '../../src/core/built-in-coordinator.js';
import { ExternalCoordinator } from '../../src/core/external-coordinator.js';

const digest = (value: MapContent): string => hash64(clusterMapCodec.encode(value)).toString(16);

/** The checker tells writes apart by their values, and the map may have the same content in several versions. */
const valueOf = (version: number, content: MapContent): string => `${digest(content)}@${version}`;

/** All requests to the register and their results. */
export class RegisterHistory {
  readonly #operations: RegisterOperation[] = [];
  #tick = 0;

  get size(): number {
    return this.#operations.length;
  }

  /** @returns Records the outcome. `learned` has the versions that the node knew by then. */
  begin(
    expected: number | undefined,
    content: MapContent | undefined,
  ): (outcome: RegisterOutcome, learned?: ReadonlySet<number>) => void {
    const write = content && { expectedVersion: expected!, value: valueOf(expected! + 1, content) };
    const operation: RegisterOperation = { id: this.size, client: 'a node', invoked: ++this.#tick, write };
    this.#operations.push(operation);
    return (outcome, learned) => {
      const state = stateIn(outcome);
      const isCompleted = outcome.kind === 'completed';
      // A refusal with a later version that its node had learned tells nothing new, and may be stale (`chosen` in the proposer).
      const isEcho = !isCompleted && state && state.version > (expected ?? Infinity) && learned?.has(state.version);
      const seen =
        state && !isEcho ? { version: state.version, value: valueOf(state.version, state.value) } : undefined;
      operation.answer = { at: ++this.#tick, result: isCompleted ? 'ok' : 'unknown', seen };
    };
  }

  violation(): string | undefined {
    const first = this.#operations.find(({ answer }) => answer?.seen?.version === 1);
    return registerViolation(withOneWriterEach(this.#operations), first?.answer!.seen!.value ?? 'the first map');
  }
}

function stateIn(outcome: RegisterOutcome): RegisterState<MapContent> | undefined {
  if (outcome.kind === 'completed') return outcome.state;
  return outcome.kind === 'refused' && 'current' in outcome.refusal ? outcome.refusal.current : undefined;
}

/** Several requests may propose the same change. Its writer is the one that has completed, or else the earliest. The others count as reads. */
function withOneWriterEach(operations: readonly RegisterOperation[]): RegisterOperation[] {
  const byValue = Map.groupBy(operations, ({ write }) => write?.value);
  const isCompleted = ({ answer }: RegisterOperation): boolean => answer?.result === 'ok';
  return [...byValue.values()].flatMap((same) => {
    const writers = same.some(isCompleted) ? same.filter(isCompleted) : same.slice(0, 1);
    const isWriter = new Set(writers);
    return same.map((operation) => (isWriter.has(operation) ? operation : { ...operation, write: undefined }));
  });
}

/** Records all requests for the map of all nodes in this process, until the returned function is called. */
export function recordRegister(history: RegisterHistory): () => void {
  const ends = [BuiltInCoordinator.prototype, ExternalCoordinator.prototype].map((coordinator) =>
    recordOf(coordinator, history),
  );
  return () => ends.forEach((end) => end());
}

function recordOf(coordinator: Coordinator, history: RegisterHistory): () => void {
  const { read, change, learned } = coordinator;
  const versions = new WeakMap<Coordinator, Set<number>>();
  if (coordinator === BuiltInCoordinator.prototype)
    coordinator.learned = function (this: Coordinator, state, now) {
      versions.set(this, (versions.get(this) ?? new Set<number>()).add(state.version));
      learned.call(this, state, now);
    };
  coordinator.read = function (this: Coordinator, then, now, options) {
    const note = history.begin(undefined, undefined);
    read.call(this, (outcome, at) => (note(outcome), then(outcome, at)), now, options);
  };
  coordinator.change = function (
    this: Coordinator,
    expected: number,
    value: MapContent,
    voters: readonly Voter[] | undefined,
    then: (outcome: RegisterOutcome, now: Instant) => void,
    now: Instant,
  ) {
    const note = history.begin(expected, value);
    change.call(
      this,
      expected,
      value,
      voters,
      (outcome, at) => (note(outcome, versions.get(this)), then(outcome, at)),
      now,
    );
  };
  return () => Object.assign(coordinator, { read, change, learned });
}

export function digestOf(state: Pick<RegisterState<MapContent>, 'value'>): string {
  return digest(state.value);
}
