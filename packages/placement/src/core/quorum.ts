import type { NodeId } from '@engram/kernel';

/**
 * A voter of the register: a node together with its disk. A node that restarts with an empty disk has lost its
 * promises. The new disk has a new `storageId`, so the node is a different voter, and its old vote stays unused.
 */
export interface Voter {
  readonly id: NodeId;
  /** Generated at random when the data directory is created, stored there, and never changed. */
  readonly storageId: string;
}

/** Maximum number of voters of a register. Five survive the loss of any two; more only add latency. */
export const votersMax = 7;

/** The voters of one state of the register. During a change of voters, this includes the previous voters. */
export interface VoterConfig {
  readonly voters: readonly Voter[];
  /** The voters before the latest change; undefined after that change is settled. */
  readonly previousVoters: readonly Voter[] | undefined;
}

/** Returns a key that is unique for each voter. Node ids contain no slash. */
export function voterKey(voter: Voter): string {
  return `${voter.id}/${voter.storageId}`;
}

/** Returns true if `keys`, a set of `voterKey`s, contains more than half of `voters`. */
export function isMajority(voters: readonly Voter[], keys: ReadonlySet<string>): boolean {
  let present = 0;
  for (const voter of voters) if (keys.has(voterKey(voter))) present++;
  return 2 * present > voters.length;
}

/**
 * Returns true if these voters are a quorum: a majority of the voters and, during a change of voters, also a majority
 * of the previous voters. A quorum is enough to choose a state, and to learn of a chosen one.
 */
export function isQuorum(electorate: VoterConfig, keys: ReadonlySet<string>): boolean {
  return (
    isMajority(electorate.voters, keys) &&
    (electorate.previousVoters === undefined || isMajority(electorate.previousVoters, keys))
  );
}

/** Returns all current and previous voters, each once. */
export function allVoters(electorate: VoterConfig): readonly Voter[] {
  const { voters, previousVoters = [] } = electorate;
  return [...voters, ...previousVoters.filter((voter) => !includesVoter(voters, voter))];
}

/** Returns true if both lists contain the same voters, in any order. */
export function sameVoters(a: readonly Voter[], b: readonly Voter[]): boolean {
  return a.length === b.length && a.every((voter) => includesVoter(b, voter));
}

/**
 * Returns why `to` must not replace `from`, as the end of a sentence, or undefined if the change is allowed. A change
 * adds or removes one voter, so that majorities before and after it always share a voter. The exceptions avoid two
 * voters, which tolerate no failure: a single voter may become three, and one of three may be replaced. REGISTER.md
 * explains why any change would be safe.
 */
export function voterChangeProblem(from: readonly Voter[], to: readonly Voter[]): string | undefined {
  if (to.length === 0) return 'there must be at least one voter';
  if (to.length > votersMax) return `at most ${votersMax} nodes vote, not ${to.length}`;
  if (new Set(to.map((voter) => voter.id)).size !== to.length) return 'each node votes once';
  const added = to.filter((voter) => !includesVoter(from, voter)).length;
  const removed = from.filter((voter) => !includesVoter(to, voter)).length;
  const skipsTwo = to.length === 3 && added + removed === 2 && added > 0;
  return added + removed <= 1 || skipsTwo
    ? undefined
    : `voters change one at a time, not ${added} added and ${removed} removed`;
}

function includesVoter(voters: readonly Voter[], one: Voter): boolean {
  return voters.some((voter) => voter.id === one.id && voter.storageId === one.storageId);
}
