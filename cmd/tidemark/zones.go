package main

import _ "time/tzdata" // time zones must also work in a container or chroot without /usr/share/zoneinfo
