export { checkHistory, type CheckResult, type HistoryVerdict } from './check-history.js';
export { checkLinearizability } from './linearizability.js';
export { historyLines, parseHistory } from './history-file.js';
export {
  HistoryRecorder,
  type Completion,
  type History,
  type HistoryPosition,
  type Operation,
  type ReadLevel,
  type Request,
  type Result,
} from './history.js';
