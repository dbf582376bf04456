/** What library nodes need to talk to each other. It does not load grpc-js, and may change in any release. */
export { serveForwardedCalls } from './call-receiver.js';
export { CallSender } from './call-sender.js';
export { isPeerConnection, peerTlsMark } from './frame-socket.js';
export { callPeer, isRefusal, refusePeer, servePeer } from './peer-connections.js';
export { peerHeaders, peerProtocolVersion } from './peer-identity.js';
export { PeerKeys } from './peer-keys.js';
