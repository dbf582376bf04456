import type { RunReport } from '../run-plan.js';
import { quantile, shown } from '../statistics.js';
import { escaped } from './escaped.js';
import { pageOf, tableOf } from './frame.js';
import type { RunHistory } from './run-history.js';
import { nodesShown, timelineOf } from './timeline.js';

const actionsShownMax = 1_000;

/** The page of a run of membership. */
export function reportPage(report: RunReport, story: RunHistory, again: string): string {
  const { plan, counts, samples } = report;
  const measured = Object.entries(samples).filter(([, values]) => values.length > 0);
  const actions = plan.schedule.slice(0, actionsShownMax).map((action) => escaped(JSON.stringify(action)));
  return pageOf(report, again, {
    facts: {
      nodes: `${plan.names.length}${plan.spares.length > 0 ? ` and ${plan.spares.length} spares` : ''}, preset ${plan.preset}${plan.lifeguard ? '' : ', Lifeguard off'}`,
      links: Object.keys(plan.link).length === 0 ? 'a local network without faults' : JSON.stringify(plan.link),
      time: `${(counts.virtualMs / 1_000).toFixed(1)} s simulated, ${counts.events} events`,
      happened: `${counts.faults} faults; ${counts.datagrams} datagrams, ${counts.dropped} dropped; ${counts.probes} probes, ${counts.suspicions} suspicions, ${counts.deaths} deaths, ${counts.refutations} refutations as seen by members`,
    },
    legend: `<i class="alive"></i> runs <i class="paused"></i> frozen <i class="dead"></i> does not run <i class="partition"></i> cut <i class="disturb"></i> disturbed. Marks under a bar are the changes that other members reported for the node: <i class="member-joined"></i> joined, restarted or recovered <i class="member-suspect"></i> suspect <i class="member-dead"></i> dead <i class="member-left"></i> left. ${omissions(report, story)}`,
    timeline: timelineOf(plan, story),
    sections: {
      Measured: tableOf(
        measured.map(([name, values]) => [
          name,
          `p50 ${shown(quantile(values, 0.5))}, most ${shown(quantile(values, 1))}, of ${values.length}`,
        ]),
      ),
      Schedule: `<ol>${actions.map((action) => `<li><code>${action}</code></li>`).join('')}</ol>`,
    },
  });
}

/** States what the drawing omits, so that it does not look complete. */
function omissions({ plan }: RunReport, { viewsLeftOut }: RunHistory): string {
  const hidden = plan.names.length + plan.spares.length - nodesShown(plan).length;
  const said = [
    ...(hidden > 0 ? [`${hidden} nodes are not drawn.`] : []),
    ...(viewsLeftOut > 0 ? [`${viewsLeftOut} later changes of views are not drawn.`] : []),
    ...(plan.schedule.length > actionsShownMax
      ? [`The schedule below ends after ${actionsShownMax} of ${plan.schedule.length} actions.`]
      : []),
  ];
  return said.join(' ');
}
