/** The JSON of the API as types. Importing them loads no schema, so the command line and the page use them too. */
import type { Static, TSchema } from 'typebox';
import type * as shared from './schemas.js';
import type * as backups from './backups/schemas.js';
import type * as batches from './batches/schemas.js';
import type * as cluster from './cluster/schemas.js';
import type * as comparison from './comparison/schemas.js';
import type * as conflicts from './conflicts/schemas.js';
import type * as erasure from './erasure/schemas.js';
import type * as keys from './keys/schemas.js';
import type * as memories from './memories/schemas.js';
import type * as operations from './operations/schemas.js';
import type * as placement from './placement/schemas.js';
import type * as purge from './purge/schemas.js';
import type * as recall from './recall/schemas.js';
import type * as spaces from './spaces/schemas.js';
import type * as split from './split/schemas.js';
import type * as system from './system/schemas.js';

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
