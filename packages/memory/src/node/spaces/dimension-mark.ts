/**
 * The first vector that a store applies fixes the dimension of its space. That goes wrong where a vector of another dimension comes
 * first: on a primary whose write failed, and in a snapshot. So the operation of such a vector names the dimension of its space. It
 * does so in the place of an idempotency mark, which earlier releases store without effect.
 */
import type { Operation, StoreOperation } from '../records/operation.js';

/** No request can have this key. */
const keyOf = ({ memory }: StoreOperation): string => `${memory.space}/\ndimension`;

/** The dimension that an operation names, if it does. */
export function markedDimension(operation: Operation): number | undefined {
  if (operation.kind !== 'store' || operation.idempotency?.expiresAtMs !== 0) return undefined;
  const dimension = Number(operation.idempotency.fingerprint);
  return operation.idempotency.key === keyOf(operation) && dimension > 0 ? dimension : undefined;
}

/** The operation with a mark, so that it sets the dimension wherever it is applied. */
export function namingDimension(operation: StoreOperation, dimension: number): StoreOperation {
  return { ...operation, idempotency: { key: keyOf(operation), fingerprint: String(dimension), expiresAtMs: 0 } };
}

/** The operation for a space of this dimension: marked if its vector has another one, and otherwise not. */
export function withDimension(operation: StoreOperation, dimension: number | undefined): StoreOperation {
  const length = operation.memory.embedding?.length;
  if (length !== undefined && dimension !== undefined && length !== dimension)
    return namingDimension(operation, dimension);
  if (markedDimension(operation) === undefined) return operation;
  const { idempotency: _, ...unmarked } = operation;
  return unmarked;
}
