export {
  metricDefinitions,
  type BatchOutcome,
  type MetricDefinition,
  type MetricName,
} from './definitions.js';
export { renderMetricsReference } from './reference.js';
export { ServerMetrics, type MetricSources } from './registry.js';
