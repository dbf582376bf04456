/** What only our own packages need. It may change in any release. */
export { sessionClusterOf, sessionPositionsMax, sessionTokenLengthMax } from './session-token.js';
export { givenRequestId } from './request-id.js';
export { jsonDepthMax } from './json-struct.js';
export { toCallHandler, type CallResult, type CallHandler } from './grpc-service.js';
export { limitReadAhead } from './read-ahead.js';
export { decodeMessage, encodeMessage } from './codec.js';
export { methodPath } from './definition.js';
export { isRefusal, refusePeer } from './peer-connections.js';
export { isPeerConnection, peerTlsMark } from './frame-socket.js';
export { CallSender, type CallOutcome, type CallSenderOptions, type SentCall } from './call-sender.js';
export { serveForwardedCalls, type ServeForwardedOptions } from './call-receiver.js';
export { peerHeaders, peerProtocolVersion } from './peer-identity.js';
export { ClusterDefinition, type ClusterNode } from './gen/engram/v1/cluster.js';
export type { PeerEncryption } from './peer-encryption.js';
export { guarded, matchGuard } from './request-filter.js';
