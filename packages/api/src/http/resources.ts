/** The resources of the API, a folder each. The OpenAPI document has routes and schemas in the order of these lists. */
import * as backups from './backups/routes.js';
import { backupSchemas } from './backups/schemas.js';
import * as batches from './batches/routes.js';
import { batchSchemas } from './batches/schemas.js';
import * as cluster from './cluster/routes.js';
import { clusterSchemas, discoveryAndConfigSchemas } from './cluster/schemas.js';
import * as comparison from './comparison/routes.js';
import { comparisonSchemas } from './comparison/schemas.js';
import * as conflicts from './conflicts/routes.js';
import { conflictSchemas } from './conflicts/schemas.js';
import type { RoutePermissions } from './context.js';
import * as erasure from './erasure/routes.js';
import { erasureSchemas } from './erasure/schemas.js';
import * as keyed from './keyed/routes.js';
import * as keys from './keys/routes.js';
import { keySchemas } from './keys/schemas.js';
import * as mcp from './mcp/routes.js';
import * as memories from './memories/routes.js';
import { memorySchemas } from './memories/schemas.js';
import * as operations from './operations/routes.js';
import { operationSchemas } from './operations/schemas.js';
import * as placement from './placement/routes.js';
import { placementSchemas } from './placement/schemas.js';
import * as purge from './purge/routes.js';
import { purgeSchemas } from './purge/schemas.js';
import * as recall from './recall/routes.js';
import { recallSchemas } from './recall/schemas.js';
import * as root from './root/routes.js';
import { ErrorAnswer } from './schemas.js';
import * as spaces from './spaces/routes.js';
import { spaceSchemas } from './spaces/schemas.js';
import * as split from './split/routes.js';
import { splitSchemas } from './split/schemas.js';
import * as system from './system/routes.js';
import { systemSchemas } from './system/schemas.js';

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
