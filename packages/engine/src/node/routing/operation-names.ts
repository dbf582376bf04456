/** The operations that a client can request, as metrics name them. */
export const operationNames = [
  'store',
  'store_batch',
  'get',
  'list',
  'forget',
  'recall',
  'spaces',
  'patterns',
  'set_space_policy',
  'conflicts',
  'forget_matching',
  'delete_space',
] as const;
/** One of `operationNames`. */
export type OperationName = (typeof operationNames)[number];
