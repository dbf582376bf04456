/**
 * @engram/rpc: the engram.v1 gRPC contracts, the code that serves them with grpc-js, and a small client.
 *
 * @example
 * ```ts
 * const client = createMemoryClient({ address: '127.0.0.1:50051' });
 * const { memory } = await client.store({ draft: { content: 'Ada likes tea.' } });
 * const { memories } = await client.recall({ cue: { text: 'What does Ada drink?' } });
 * client.close();
 * ```
 *
 * @packageDocumentation
 */

// A client.
export {
  createMemoryClient,
  type ErasingClient,
  type MemoryClient,
  type MemoryClientHandle,
  type MemoryClientOptions,
  type UnaryCallOptions,
} from './memory-client.js';
export type { DraftBatch, StoreStreamOptions } from './store-stream.js';

// The contracts.
export {
  AskedNode,
  ForgetRequest,
  ForgetResponse,
  GetRequest,
  GetResponse,
  GetSpaceRequest,
  GetSpaceResponse,
  Conflict,
  ConflictDecision,
  ConflictStrategy,
  DecideConflictRequest,
  DecideConflictResponse,
  DeleteSpaceRequest,
  DeleteSpaceResponse,
  ForgetMatchingRequest,
  ForgetMatchingResponse,
  ListConflictsRequest,
  ListConflictsResponse,
  ListPatternsRequest,
  ListPatternsResponse,
  ListRequest,
  ListResponse,
  ListSpacesRequest,
  ListSpacesResponse,
  MemoryDefinition,
  MissingSpaces,
  PartitionSize,
  Pattern,
  PatternReason,
  RecallRequest,
  RecalledPattern,
  RecalledPatterns,
  RecallResponse,
  SetSpacePolicyRequest,
  SetSpacePolicyResponse,
  StoredItem,
  StoreRequest,
  StoreResponse,
  StoreResult,
  StoreStreamRequest,
  StoreStreamResponse,
  type DeepPartial,
} from './gen/engram/v1/memory.js';
export { ErrorDetail } from './gen/engram/v1/error.js';
export {
  AckLevel,
  Cue,
  Durability,
  Matched,
  MatchedWord,
  MemoryDraft,
  MissingPartition,
  PartitionPolicy,
  RecalledMemory,
  ScoreParts,
  Space,
  SpacePolicy,
  StoredMemory,
  StoreOutcome,
} from './gen/engram/v1/types.js';
export {
  decodeSession,
  encodeSession,
  mergeSessions,
  sessionClusterOf,
  sessionHeader,
  SessionTracker,
  sessionPositionsMax,
  sessionTokenLengthMax,
  type Session,
  type SessionPosition,
} from './session-token.js';
export { partialHeader } from './partial-header.js';
export { givenRequestId, requestIdHeader } from './request-id.js';
export { PeerKeys, type PeerStatement } from './peer-keys.js';
export { Timestamp } from './gen/google/protobuf/timestamp.js';
export { msFromTimestamp, timestampFromMs } from './timestamp.js';
export { jsonDepthMax, type JsonObject, type JsonValue } from './json-struct.js';

// A server.
export {
  toCallHandler,
  toGrpcService,
  type CallResult,
  type CallHandler,
  type FinishedCall,
  type GrpcService,
  type GrpcServiceOptions,
} from './grpc-service.js';
export type {
  CompleteHandlers,
  Handlers,
  PartialHandlers,
  StreamHandler,
  UnaryHandler,
  UnaryHandlers,
} from './handlers.js';
export { standardServices, type StandardServicesOptions } from './standard-services.js';
export type { Turns } from './decode-in-parts.js';
export { limitReadAhead } from './read-ahead.js';
export type { CallContext, CallTime, ServedCall } from './call-context.js';
export { decodeMessage, defaultMessageBytesMax, encodeMessage } from './codec.js';
export { methodPath, type MessageCodec, type MethodDefinition, type ServiceContract } from './definition.js';

// Between nodes.
export {
  callPeer,
  isRefusal,
  servePeer,
  type FrameChannel,
  type PeerCall,
  type PeerServiceOptions,
  refusePeer,
} from './peer-connections.js';
export { isPeerConnection, peerTlsMark, type ByteStream } from './frame-socket.js';
export {
  FrameStream,
  type FrameListener,
  type FrameStreamOptions,
  type FrameStreamStats,
  type SendOutcome,
  type CloseReason,
} from './frame-stream.js';
export { CallSender, type CallOutcome, type CallSenderOptions, type SentCall } from './call-sender.js';
export { serveForwardedCalls, type ServeForwardedOptions } from './call-receiver.js';
export { peerHeaders, peerProtocolVersion, type PeerIdentity } from './peer-identity.js';

// Errors on the wire.
export { codeOfStatus, errorStatus, type WireStatus } from './error-status.js';
export { errorDomain, richStatusKey } from './rich-status.js';
export {
  detailToError,
  errorDetailKey,
  errorToDetail,
  errorToStatus,
  statusToError,
  type FailureContext,
} from './error-detail.js';

// Names of earlier releases.
export * from './deprecated.js';

// Exported again, so that users of this package need not install the kernel.
export { EngramError } from '@engram/kernel';
