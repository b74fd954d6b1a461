/**
 * Operations of a client on the node as a whole and its settings, provided by the composition root. Main thread only.
 */
import type { ClusterReport, MemoryFigures, Reports, SettingScope } from "../../core/reports/node-figures.ts";
import type { Waiting } from "../../core/waiting.ts";
import type { SettingChanges } from "../../record/system/cluster-settings-format.ts";

export interface NodeControl {
  /** Begins to stop the node, as a signal does. False if that is not possible here. */
  shutdown(): boolean;
  readonly settings: SettingsControl;
  readonly reports: NodeReports | null;
  /** Whether a bucket of this name is known to exist. */
  hasBucket(name: string): boolean;
  /** Identifies the data: a new cluster has another id, even with the same name. Empty if it is not known yet. */
  databaseId(): string;
}

export interface SettingsControl {
  /** Every setting in force as text, by name. */
  texts(): ReadonlyMap<string, string>;
  /** Null if the setting cannot change while the node runs. */
  scopeOf(name: string): SettingScope | null;
  /** Why the setting cannot get this text, or (null) be reset; null if it can. */
  problemOf(name: string, text: string | null): string | null;
  /** Checks all changes, stores them and applies them. */
  change(changes: SettingChanges): Waiting;
}

export interface NodeReports {
  own<Name extends keyof Reports>(name: Name): Reports[Name];
  /** The part of its own figures that is cheap to get. */
  memory(): MemoryFigures;
  /** Asks all members, and calls `done` within a second. */
  ofCluster<Name extends keyof Reports>(name: Name, done: (report: ClusterReport<Reports[Name]>) => void): void;
}
