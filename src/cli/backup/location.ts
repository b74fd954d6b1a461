/** Where backups are kept: a directory, or a prefix in S3. Names are relative, with slashes. */

export interface ListedFile {
  readonly name: string;
  readonly bytes: number;
  /** By the clock of the location. */
  readonly modifiedMs: number;
}

export interface Location {
  /** For messages; `${shown}/${name}` is a file. */
  readonly shown: string;
  /** Whether reading is cheap enough to check every file that a new backup reuses. */
  readonly isLocal: boolean;
  /** Null if the file does not exist. */
  read(name: string): Promise<Uint8Array | null>;
  /** Atomic and durable. */
  write(name: string, bytes: Uint8Array): Promise<void>;
  /** The files in a folder, in any order. */
  list(folder: string): Promise<ListedFile[]>;
  /** A missing file is no error. */
  remove(name: string): Promise<void>;
}
