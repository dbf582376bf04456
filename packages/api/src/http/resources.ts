/** The resources of the API, a folder each. The OpenAPI document has routes and schemas in the order of these lists. */
import * as backups from './backups/routes.js';
import { backupSchemas } from '@engram/contract/schemas/backups';
import * as batches from './batches/routes.js';
import { batchSchemas } from '@engram/contract/schemas/batches';
import * as cluster from './cluster/routes.js';
import { clusterSchemas, discoveryAndConfigSchemas } from '@engram/contract/schemas/cluster';
import * as comparison from './comparison/routes.js';
import { comparisonSchemas } from '@engram/contract/schemas/comparison';
import * as conflicts from './conflicts/routes.js';
import { conflictSchemas } from '@engram/contract/schemas/conflicts';
import type { RoutePermissions } from './context.js';
import * as erasure from './erasure/routes.js';
import { erasureSchemas } from '@engram/contract/schemas/erasure';
import * as keyed from './keyed/routes.js';
import * as keys from './keys/routes.js';
import { keySchemas } from '@engram/contract/schemas/keys';
import * as mcp from './mcp/routes.js';
import * as memories from './memories/routes.js';
import { memorySchemas } from '@engram/contract/schemas/memories';
import * as operations from './operations/routes.js';
import { operationSchemas } from '@engram/contract/schemas/operations';
import * as placement from './placement/routes.js';
import { placementSchemas } from '@engram/contract/schemas/placement';
import * as purge from './purge/routes.js';
import { purgeSchemas } from '@engram/contract/schemas/purge';
import * as recall from './recall/routes.js';
import { recallSchemas } from '@engram/contract/schemas/recall';
import * as root from './root/routes.js';
import { ErrorAnswer } from '@engram/contract/schemas/shared';
import * as spaces from './spaces/routes.js';
import { spaceSchemas } from '@engram/contract/schemas/spaces';
import * as split from './split/routes.js';
import { splitSchemas } from '@engram/contract/schemas/split';
import * as system from './system/routes.js';
import { systemSchemas } from '@engram/contract/schemas/system';

export const resources = [
  memories,
  keyed,
  batches,
  recall,
  spaces,
  erasure,
  cluster,
  conflicts,
  placement,
  operations,
  comparison,
  split,
  keys,
  backups,
  purge,
  system,
  mcp,
  root,
];

/** The schemas that routes can refer to. */
export const allSchemas = [
  ...memorySchemas,
  ErrorAnswer,
  ...batchSchemas,
  ...recallSchemas,
  ...spaceSchemas,
  ...erasureSchemas,
  ...systemSchemas,
  ...clusterSchemas,
  ...conflictSchemas,
  ...discoveryAndConfigSchemas,
  ...comparisonSchemas,
  ...placementSchemas,
  ...operationSchemas,
  ...splitSchemas,
  ...keySchemas,
  ...backupSchemas,
  ...purgeSchemas,
];

const permissions = new Map<string, RoutePermissions[string]>([
  ['openapi', 'nothing'],
  ...resources.flatMap((resource) => Object.entries(resource.permissions)),
]);

/** A short path of a route needs the same as the full one. */
export function permissionOf(operationId: string): RoutePermissions[string] | undefined {
  return permissions.get(operationId.replace(/Alias$/, ''));
}
