import type { RamHost } from '@engram/engine/internal/open-node';
import type { SimEnv } from '@engram/kernel/sim';

/** The RAM of a machine. A process uses as much as its recall indexes, and is killed when that is more than the limit. */
export class SimulatedRam {
  limitBytes: number;
  /** Whether the allocator keeps what is freed, so that the usage of a process never falls. */
  keepsFreed = false;
  kills = 0;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  hostOf(env: SimEnv): RamHost {
    let usedBytes = 0;
    return {
      limitBytes: this.limitBytes,
      collectGarbage: () => undefined,
      read: (indexes) => {
        const { limitBytes } = this;
        usedBytes = Math.max(indexes.ramBytes(), this.keepsFreed ? usedBytes : 0);
        if (usedBytes > limitBytes)
          env.clock.soon(() => {
            this.kills++;
            env.exit('is out of memory');
          });
        return [{ kind: 'cgroup', limitBytes, usedBytes }];
      },
    };
  }
}
