/** The JSON of the API as types. Importing them loads no schema, so the command line and the page use them too. */
import type { Static, TSchema } from 'typebox';
import type * as shared from './schemas/shared.js';
import type * as backups from './schemas/backups.js';
import type * as batches from './schemas/batches.js';
import type * as cluster from './schemas/cluster.js';
import type * as comparison from './schemas/comparison.js';
import type * as conflicts from './schemas/conflicts.js';
import type * as erasure from './schemas/erasure.js';
import type * as keys from './schemas/keys.js';
import type * as memories from './schemas/memories.js';
import type * as operations from './schemas/operations.js';
import type * as placement from './schemas/placement.js';
import type * as purge from './schemas/purge.js';
import type * as recall from './schemas/recall.js';
import type * as spaces from './schemas/spaces.js';
import type * as split from './schemas/split.js';
import type * as system from './schemas/system.js';

type Schemas = typeof shared &
  typeof backups &
  typeof batches &
  typeof cluster &
  typeof comparison &
  typeof conflicts &
  typeof erasure &
  typeof keys &
  typeof memories &
  typeof operations &
  typeof placement &
  typeof purge &
  typeof recall &
  typeof spaces &
  typeof split &
  typeof system;

/** The type of the schema that is exported under this name. */
export type Wire<Name extends keyof Schemas> = Static<Extract<Schemas[Name], TSchema>>;
