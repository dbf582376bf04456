import { checkOptions, describeValue, OptionsError } from '@engram/kernel';
import type * as fc from 'fast-check';
import { checkFunctions, checkOperations } from '../arguments.js';

/** How to use a type whose replicas change in place, for `converges`. Each function may be async. */
export interface Replicas<Replica, Operation, Message, Value, Change = unknown, Saved = unknown> {
  /** Returns a new replica. `actor` is its name, and `index` is 0, 1 or 2. */
  readonly create: (actor: string, index: number) => Replica | Promise<Replica>;
  /** Returns what a user sees of the replica, as plain data. Nothing else is compared. */
  readonly read: (replica: Replica) => Value | Promise<Value>;
  /** Generates the operations that `apply` gets. A function gets what the replica reads at that moment. */
  readonly operations:
    | fc.Arbitrary<Operation>
    | ((value: Value) => fc.Arbitrary<Operation> | Promise<fc.Arbitrary<Operation>>);
  /** Carries out an operation on the replica. `fc.pre` at its start skips the operation. */
  readonly apply: (replica: Replica, operation: Operation, actor: string) => Change | Promise<Change>;
  /** Returns a message with all that the replica has, or at least all that the replica `to` lacks. */
  readonly send?: (replica: Replica, to: Replica) => Message | Promise<Message>;
  /**
   * Returns a message with only the change that `apply` has just made, or undefined if it made none. `change` is what `apply`
   * returned.
   */
  readonly sendChange?: (replica: Replica, change: Change) => Message | undefined | Promise<Message | undefined>;
  /** Takes a message into the replica. */
  readonly receive: (replica: Replica, message: Message) => unknown;
  /**
   * The order in which messages first arrive. `fifo` keeps the order of each sender. With `causal`, a message also waits for all
   * that its sender had received.
   * @default 'any'
   */
  readonly order?: 'any' | 'fifo' | 'causal';
  /** Whether a message may arrive again. @default 'at-least-once' */
  readonly delivery?: 'at-least-once' | 'exactly-once';
  /** Returns what the replica would store. With `save` and `load`, replicas also restart. */
  readonly save?: (replica: Replica) => Saved | Promise<Saved>;
  /** Returns a new replica from what `save` returned. */
  readonly load?: (saved: Saved, actor: string, index: number) => Replica | Promise<Replica>;
  /** Returns false or throws if an operation has not done what it should on its own replica. */
  readonly succeeded?: (after: Value, operation: Operation, before: Value) => unknown;
  /** Returns false or throws if the final value is wrong. It gets the operations of all replicas, in the order of their calls. */
  readonly expect?: (value: Value, operations: readonly Operation[]) => unknown;
  /** Maximum number of operations and exchanges of a history, before all that is left is delivered. @default 16 */
  readonly stepsMax?: number;
}

/** The check only passes the user's values from one of these functions to another. */
export type AnyReplicas = Replicas<unknown, unknown, unknown, unknown>;

export const replicasKeys = {
  create: true,
  read: true,
  operations: true,
  apply: true,
  send: true,
  sendChange: true,
  receive: true,
  order: true,
  delivery: true,
  save: true,
  load: true,
  succeeded: true,
  expect: true,
  stepsMax: true,
} as const;

export function checkReplicas(type: AnyReplicas): void {
  checkOptions<AnyReplicas>('converges', type, replicasKeys);
  checkFunctions(type, ['create', 'read', 'apply', 'receive'], ['send', 'sendChange', 'succeeded', 'expect']);
  if (!type.send && !type.sendChange) throw new OptionsError('send', 'or sendChange must be given');
  if (type.save !== undefined || type.load !== undefined) checkFunctions(type, ['save', 'load'], []);
  if (typeof type.operations !== 'function') checkOperations(type.operations);
  checkChoice('order', type.order, ['any', 'fifo', 'causal']);
  checkChoice('delivery', type.delivery, ['at-least-once', 'exactly-once']);
}

function checkChoice(name: string, given: string | undefined, choices: readonly string[]): void {
  if (given !== undefined && !choices.includes(given))
    throw new OptionsError(name, `must be one of ${choices.join(', ')}, not ${describeValue(given)}`);
}
