import { openCluster } from '@engram/cluster';
import { schedule } from '@engram/cluster/schedule';

export const ticks = { new: 0, kept: 0 };

schedule(openCluster(), 'on a new handle', '* * * * * *', () => ticks.new++);
schedule((globalThis.cluster ??= openCluster()), 'on a kept handle', '* * * * * *', () => ticks.kept++);
