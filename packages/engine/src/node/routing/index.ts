export type {
  Caller,
  ListAnswer,
  MemoryOperations,
  OperationsFor,
  ReadOptions,
  RecallOptions,
  SpaceList,
} from './operations.js';
export { operationNames, type OperationName } from './operation-names.js';
export { RoutedEngine, type RoutedEngineOptions } from './routed-engine.js';
export { consistencyHeader, noForwardHeader, type LocalEngine } from './request-context.js';
export {
  requestRoutes,
  Router,
  type ClusterView,
  type RequestRoute,
  type RoutedRequest,
  type RouterOptions,
  type RoutingMetrics,
} from './router.js';
export { chooseRoute, consistencies, type Consistency, type Route, type RouteInput } from './route.js';
export { clusterViewOf } from './cluster-view.js';
export { nothingRecalled } from './partial-recall.js';
export type { RetryOptions } from './retry.js';
export { unlessAbsent } from './unless-absent.js';
