import { pageOf, storyOf } from '../../report/frame.js';
import type { ClusterHistory } from '../history.js';
import type { ClusterReport } from '../run-cluster.js';
import { clusterScenarioNamed } from '../scenarios.js';
import { summaryOf } from '../show-cluster.js';
import type { StoryLine } from '../story.js';
import { timelineOf } from './timeline.js';

/** The page of a run of a cluster. */
export function clusterPage(
  report: ClusterReport,
  history: ClusterHistory | undefined,
  story: readonly StoryLine[],
  again: string,
): string {
  return pageOf(report, again, {
    facts: { scenario: clusterScenarioNamed(report.plan.scenario).summary, ...summaryOf(report, history) },
    legend:
      'Each node with the number of partitions that it is primary of, and <i class="impaired"></i> its faults. Each partition with its primary, and <i class="outage"></i> when no write succeeded. Writes: <i class="acknowledged"></i> acknowledged <i class="failed"></i> failed <i class="unknown"></i> outcome unknown.',
    timeline: history && timelineOf(history),
    sections: { 'What happened': storyOf(story) },
  });
}
