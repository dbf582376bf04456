import type { Appender } from './appender.js';
import type { LogStorage } from './log-storage.js';
import type { ReplicaLinks } from './replica-links.js';
import type { LogSettings } from './settings.js';
import type { ShippingDriver } from './shipping-driver.js';

/** The parts of a replica on which its readers, cursors, trims and snapshots are built. */
export interface ReplicaParts {
  readonly settings: LogSettings;
  readonly storage: LogStorage;
  readonly links: ReplicaLinks;
  readonly driver: ShippingDriver;
  readonly appender: Appender;
}
