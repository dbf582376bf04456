/** Runs one case, inside the namespaces that `main.ts` has made. */
import { bundleService, takeSteps } from './blob-service.js';
import { serviceCases } from './cases.js';
import { checkChart } from './chart.js';
import { Programs } from './programs.js';

if (process.pid !== 1) throw new Error('This changes mounts and networks. Start it with `npm run orchestrators`.');

const [name = '', home = '', logs = '', steps, megabytes] = process.argv.slice(2);
const programs = new Programs(home, logs);
try {
  await programs.run('ip', 'link', 'set', 'lo', 'up');
  const chosen = serviceCases[name];
  if (chosen) {
    await bundleService(programs);
    const orchestrator = await chosen.start(programs);
    await takeSteps(programs, orchestrator, (steps || chosen.steps).split(','), Number(megabytes || chosen.megabytes));
  } else await checkChart(programs);
  process.exit(0);
} catch (error) {
  console.error(`  ${(error as Error).message}`);
  process.exit(1);
}
