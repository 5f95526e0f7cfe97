// The folder that a snapshot is uploaded to. A snapshot is useful without what a listing adds, so no method rejects.

import type { Logger } from "../../lib/log.ts";
import { openStore, splitLocation } from "../object-store/location.ts";
import { type ArtifactLocation, type ArtifactStore, StoreError, uriOf } from "../object-store/store.ts";
import { type Folder, listFolder } from "./catalog.ts";
import { type Placement, placeSnapshot, placeWithoutListing, type Upload } from "./placement.ts";
import type { Provenance } from "./provenance.ts";
import { manifestIfReadable } from "./record.ts";
import { removeRestoreRecords } from "./restore-record.ts";
import { type Survey, surveyOf } from "./survey.ts";
import { lineageOf, timelinesOf } from "./timelines.ts";

export class UploadFolder {
  readonly #dir: ArtifactStore;
  readonly #uri: string;
  readonly #name: string;
  readonly #log: Logger;
  #before: Folder | undefined;
  #timeline: string | undefined;

  private constructor(dir: ArtifactStore, uri: string, name: string, log: Logger) {
    this.#dir = dir;
    this.#uri = uri;
    this.#name = name;
    this.#log = log;
  }

  /** Call this before the snapshot is taken, so that everything in the listing is older. */
  static async list(file: ArtifactLocation, log: Logger): Promise<UploadFolder> {
    const [dir, name] = splitLocation(file);
    const folder = new UploadFolder(await openStore(dir), uriOf(dir), name, log);
    folder.#before = await folder.#list();
    return folder;
  }

  /** Adds the snapshot's timeline to the fields of its manifest. */
  place(provenance: Provenance, upload: Omit<Upload, "identity" | "folder">): Provenance & Placement {
    if (this.#before === undefined) return { ...provenance, ...placeWithoutListing(upload) };
    const placement = placeSnapshot(timelinesOf(this.#before), {
      ...upload,
      identity: provenance,
      folder: this.#uri,
    });
    this.#timeline = placement.timeline;
    return { ...provenance, ...placement };
  }

  /** Call this once a verified manifest repeats the record. One that cannot be deleted does no harm. */
  async removeRestoreRecord(): Promise<void> {
    if (this.#before === undefined || this.#timeline === undefined) return;
    await removeRestoreRecords(this.#dir, this.#before, this.#timeline).catch((error: Error) =>
      this.#log.info("cannot delete the restore's record", { error: error.message }),
    );
  }

  /** Returns the snapshot's cluster ID and lineage, and what lies beside it. */
  async report(provenance: Provenance | undefined): Promise<Survey & Omit<Provenance, "members">> {
    const manifest = await manifestIfReadable(this.#dir.extendedBy(this.#name), this.#log);
    const clusterId = (manifest ?? provenance)?.clusterId;
    const lineage = manifest === undefined ? provenance?.lineage : lineageOf(manifest);
    const folder = await this.#list();
    return {
      ...(clusterId && { clusterId }),
      ...(lineage && { lineage }),
      ...(folder && surveyOf(folder, this.#name)),
    };
  }

  #list(): Promise<Folder | undefined> {
    return listFolder(this.#dir).catch((error: Error) => {
      // A local directory is created with its first file.
      if (error instanceof StoreError && error.reason === "missing") return { snapshots: [], restores: [] };
      this.#log.info("cannot list the snapshot's folder", { error: error.message });
      return undefined;
    });
  }
}
