#!/usr/bin/python3 -I
"""Looks for signs that two clusters write to the WAL archive. Only postgres-backup runs this.

  newest                           print the time of the newest file
  require-one-history              fail if a timeline went on after a recovery had branched off from it
  take-over TIME TIMELINE FILE...  archive these history files, unless a timeline before TIMELINE has grown
                                   since TIME, or the archive has different ones
"""

import json
import os
import re
import subprocess
import sys
from datetime import datetime, timezone


def run_pgbackrest(*arguments):
    done = subprocess.run(["pgbackrest", "--stanza=main", *arguments], stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit(f"cannot read the backups: {done.stdout}")
    return done.stdout


def parse_position(text):
    high, low = text.split("/")
    return int(high, 16) << 32 | int(low, 16)


class Archive:
    def __init__(self):
        [stanza] = json.loads(run_pgbackrest("info", "--output=json"))
        if not stanza["backup"]:
            sys.exit(f"found no backups: {stanza['status']['message']}")
        self.backups = stanza["backup"]
        self.path = "archive/main/" + stanza["archive"][-1]["id"]
        # Each WAL segment as (time, timeline, position), and the time at which each timeline began.
        self.segments, self.beginnings = [], {}
        files = json.loads(run_pgbackrest("repo-ls", "--recurse", "--output=json", self.path))
        for name, file in files.items():
            if found := re.fullmatch(r"(\w{8})\.history", name):
                self.beginnings[int(found[1], 16)] = file["time"]
            elif found := re.match(r"\w{16}/(\w{8})(\w{8})(\w{8})-", name):
                timeline, high, low = (int(part, 16) for part in found.groups())
                # Segments have initdb's default size, 16 MiB.
                self.segments.append((file["time"], timeline, high << 32 | low << 24))
        # A history file is archived before its timeline's WAL. A second cluster with that number overwrites it.
        self.mixed = set()
        for time, timeline, _ in self.segments:
            if time < self.beginnings.get(timeline, 0):
                self.beginnings[timeline] = time
                self.mixed.add(timeline)

    def read_ancestors(self, timeline):
        """Returns the timelines that lead to this one, each with the position at which it was left."""
        if timeline not in self.beginnings:
            return {}
        lines = run_pgbackrest("repo-get", f"{self.path}/{timeline:08X}.history").splitlines()
        entries = (line.split() for line in lines if line[:1].isdigit())
        return {int(entry[0]): parse_position(entry[1]) for entry in entries}

    def describe_choice(self, timeline):
        """Returns the options that recover a timeline. pgBackRest would start from any timeline's newest backup."""
        ends = self.read_ancestors(timeline) | {timeline: float("inf")}
        options = f"--target-timeline={timeline}"
        for backup in reversed(self.backups):
            if parse_position(backup["lsn"]["stop"]) <= ends.get(int(backup["archive"]["stop"][:8], 16), 0):
                options += f" --set={backup['label']}"
                break
        times = (time for time, own, _ in self.segments if own == timeline)
        last = datetime.fromtimestamp(max(times, default=self.beginnings.get(timeline, 0)), timezone.utc)
        remark = ", by both clusters" if timeline in self.mixed else ""
        return f"  last written at {last:%Y-%m-%dT%H:%M:%SZ}{remark}: {options}"


def require_one_history(archive):
    # A recovery follows the timeline with the highest number.
    latest = max(archive.beginnings, default=1)
    ancestors = archive.read_ancestors(latest)
    followed = [timeline for timeline in [*ancestors, latest] if timeline in archive.beginnings]
    mixed = archive.mixed.intersection(followed)
    # WAL that a failover or a recovery has abandoned was archived before the next timeline began.
    rivals = mixed | {
        timeline
        for time, timeline, position in archive.segments
        if (mixed or position >= ancestors.get(timeline, 0))
        and any(later > timeline and time > archive.beginnings[later] for later in followed)
    }
    if rivals:
        choices = "\n".join(archive.describe_choice(timeline) for timeline in sorted(rivals | {latest}))
        sys.exit(
            "these backups have several histories, and each may lack the others' commits. A second cluster has written\n"
            "to them, or a former primary has archived its last WAL after a failover: then choose the newest timeline.\n"
            f"Run this again with the options of the one that you want:\n{choices}"
        )


def take_over(archive, since, own, histories):
    missing = []
    has_grown = any(time > since and timeline < own for time, timeline, _ in archive.segments)
    for path in histories:
        name = os.path.basename(path)
        if int(name[:8], 16) not in archive.beginnings:
            missing.append(path)
            continue
        with open(path) as file:
            has_grown |= file.read() != run_pgbackrest("repo-get", f"{archive.path}/{name}")
    if has_grown:
        sys.exit(
            "the original cluster has archived WAL that this copy lacks, and may still be running: "
            "switch it off, and recover again with --take-over"
        )
    # PostgreSQL considers these archived, and no recovery finds the new timeline without them.
    for path in missing:
        run_pgbackrest("archive-push", path)


match sys.argv[1:]:
    case ["newest"]:
        print(max(Archive().segments, default=[0])[0])
    case ["require-one-history"]:
        require_one_history(Archive())
    case ["take-over", since, own, *histories]:
        take_over(Archive(), int(since), int(own), histories)
    case _:
        sys.exit(__doc__)
