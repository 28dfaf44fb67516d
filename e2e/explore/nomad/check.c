// The Nomad task. It writes a file to its volume and reads it back.
#include <stdio.h>

int main(void) {
    FILE *file = fopen("/data/file", "w+");
    if (file == NULL || fputc('x', file) == EOF || fseek(file, 0, SEEK_SET) != 0) {
        perror("/data/file");
        return 1;
    }
    return fgetc(file) != 'x';
}
