/**
 * @engram/cluster/testing: whole clusters in virtual time, from a seed. A test kills nodes, cuts the network and fills
 * disks, and the same seed always gives the same run.
 *
 * @packageDocumentation
 */
export {
  simulateCluster,
  type SimulateClusterOptions,
  type SimulatedCluster,
  type SimulatedClusterHandle,
  type SimulatedClusterWithTurns,
  type SimulatedEvent,
  type SimulatedNode,
  type SimulatedNodeHandle,
} from './simulate-cluster.js';
export type { OrchestratorOptions, PodChange } from './orchestrator/plan.js';
export { checkStateMachine, type CheckStateMachineOptions } from './check-state-machine.js';
export {
  checkHistory,
  checkLinearizability,
  historyLines,
  HistoryRecorder,
  parseHistory,
  type CheckResult,
  type Completion,
  type History,
  type HistoryPosition,
  type HistoryVerdict,
  type Operation,
  type ReadLevel,
  type Request,
  type Result,
} from './histories/index.js';

// The parts, for simulations of other servers that contain a clustered node.
export { diskLatency, Listeners, type Acceptor } from './listeners.js';
export { simulatedListen, SimulatedSocket } from './simulated-socket.js';
export { externalEngineContract, type ExternalEnginePromise } from './external-engine-contract.js';
export { DriverContract } from './driver-contract.js';
export { deliverLastMessageLate, keepFirstVoteOnly } from './driver-bugs.js';
export { patched } from './patched.js';
