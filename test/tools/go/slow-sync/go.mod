module slow-sync

go 1.27.0
