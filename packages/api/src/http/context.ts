import type { ErrorCode } from '@engram/kernel';
import type { ClusterAdmin, PlacementView } from '@engram/cluster/internal/node';
import type { TypeBoxTypeProvider } from '@fastify/type-provider-typebox';
import type {
  FastifyBaseLogger,
  FastifyInstance,
  FastifyRequest,
  RawReplyDefaultExpression,
  RawRequestDefaultExpression,
  RawServerDefault,
} from 'fastify';
import type { Access } from '../access/access.js';
import type { KeyAdmin } from '../access/key-admin.js';
import type { Permission } from '@engram/contract/roles';
import type { Membership } from '@engram/cluster/internal/membership';
import type { Accountant, Engine, MemoryOperations, OperationName, RequestQueues } from '@engram/engine/internal/node';
import type { OpenedNode } from '@engram/engine/internal/open-node';
import type { ModelStatus } from '../models/models.js';
import type { ServerMetrics } from '../metrics/index.js';
import type { Backups, Restores } from '@engram/backup/node';
import type { NodeReports } from './cluster/node-reports.js';
import type { HttpLimits } from './limits.js';
import type { PrimaryHeader } from './primary-header.js';
import type { RequestValidators } from '@engram/contract/requests/validation';

/** A key of the configuration with its effective value. */
export interface PrintableValue {
  readonly path: string;
  /** The value in the notation of the file, `(not set)`, or `(secret)` for a secret. */
  readonly written: string;
  /** The same as JSON. Absent when the key is not set. */
  readonly value?: unknown;
  /** Where the value was set. */
  readonly source: string;
}

/** The Fastify server as the routes use it. The schemas determine the types of requests. */
export type HttpServer = FastifyInstance<
  RawServerDefault,
  RawRequestDefaultExpression,
  RawReplyDefaultExpression,
  FastifyBaseLogger,
  TypeBoxTypeProvider
>;

/** The part of the engine that HTTP needs. */
export type HttpEngine = Pick<
  Engine,
  | 'nodeId'
  | 'version'
  | 'store'
  | 'storeBatch'
  | 'get'
  | 'list'
  | 'forget'
  | 'erasure'
  | 'finalizeUpgrade'
  | 'recall'
  | 'spaces'
  | 'scrub'
  | 'spaceDirectory'
  | 'listSpaces'
  | 'space'
  | 'patterns'
  | 'setSpacePolicy'
  | 'listConflicts'
  | 'decideConflict'
  | 'health'
  | 'ready'
  | 'status'
  | 'obstacles'
  | 'partitions'
  | 'staleReason'
  | 'withoutPrimary'
>;

/**
 * What a client needs for each route of a resource, by its operation id. `nothing` is open to everybody who reaches the
 * port. A server with a route that has no entry does not start. Routes about memories also check the space.
 */
export type RoutePermissions = Readonly<Record<string, Permission | 'nothing'>>;

/** What every route receives. */
export interface RouteContext {
  /** The engine of this node, for its identity and health. */
  readonly engine: HttpEngine;
  /** The operations on memories for one request: those of this node, or of the whole cluster. */
  readonly memoryFor: (request: FastifyRequest, signal?: AbortSignal) => MemoryOperations;
  readonly queues: RequestQueues;
  readonly membership: Membership;
  readonly placement: PlacementView;
  /** Says what works. Routes only show its account. */
  readonly accountant: Pick<Accountant, 'account' | 'readiness'>;
  readonly primaries: PrimaryHeader;
  /** Executes admin commands of the cluster. */
  readonly operator: ClusterAdmin;
  /** Undefined where a test needs none. */
  readonly backups: Backups | undefined;
  readonly restores: Restores | undefined;
  readonly purges: Pick<OpenedNode['purges'], 'run'> | undefined;
  readonly nodeReports: Pick<NodeReports, 'of'> | undefined;
  readonly metrics: ServerMetrics;
  readonly log: FastifyBaseLogger;
  readonly limits: Required<HttpLimits>;
  readonly validators: RequestValidators;
  /** Every effective configuration value, without secrets. */
  readonly effectiveConfig: () => readonly PrintableValue[];
  /** What an operator should look at although the node works. */
  readonly warnings: () => readonly string[];
  readonly models: () => readonly ModelStatus[];
  readonly onShutdownRequested: () => void;
  /** Whether the node is about to stop. It still serves, but is not ready. */
  readonly isStopping: () => boolean;
  /** Manages the keys of clients. Undefined where everybody may do everything. */
  readonly keys: KeyAdmin | undefined;
  readonly access: Access | undefined;
  /** Milliseconds since 1970. */
  readonly wallClockMs: () => number;
}

declare module 'fastify' {
  interface FastifyContextConfig {
    /** The name of this route in the metrics. Routes without a name are not counted. */
    readonly operation?: OperationName;
    /** A POST that changes nothing if its answer is not read. */
    readonly answersReads?: boolean;
    /**
     * Plain requests to this route skip the framework: a POST with its body parsed or as bytes, or a GET, which is a `read`.
     * Only the last segment of the path may be a parameter. The handler must return a promise, and use only `id`, `headers`,
     * `params`, `query` and `body` of its request, and `code`, `header` and `serializer` of its reply.
     */
    readonly shortPath?: 'json' | 'bytes' | 'read';
    /** Traced although it has no `operation`. */
    readonly isTraced?: boolean;
    /** Errors of this route in addition to those of every route, for the OpenAPI document. */
    readonly errors?: readonly ErrorCode[];
  }
}
